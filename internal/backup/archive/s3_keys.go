package archive

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"os/exec"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// The settings that hold a profile's keys.
const (
	accessKey    = "aws_access_key_id"
	secretKey    = "aws_secret_access_key"
	sessionToken = "aws_session_token"
)

var errNoPair = errors.New("it gives no access key and secret, which must both be set")

func (p *profile) hasPair() bool { return p.settings[accessKey] != "" && p.settings[secretKey] != "" }

// ownKeys returns the keys in the profile, or those of its SSO login or process.
func (p *profile) ownKeys() (*credentials.Credentials, error) {
	creds := credentials.New(&profileKeySource{name: p.name})
	_, err := creds.GetWithContext(nil)
	return creds, err
}

// profileKeySource takes the place of the S3 library's reader of the AWS files, which cuts values at # and ;.
// Keys without an expiry are read for each request, so that they can be rotated under a follower.
type profileKeySource struct {
	credentials.Expiry
	name string
}

// Retrieve implements credentials.Provider.
func (s *profileKeySource) Retrieve() (credentials.Value, error) {
	return s.RetrieveWithCredContext(nil)
}

// RetrieveWithCredContext returns a pair of keys or an error, also when it renews them.
func (s *profileKeySource) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	p, err := readProfile(s.name)
	if err != nil {
		return credentials.Value{}, err
	}
	v := credentials.Value{AccessKeyID: p.settings[accessKey], SecretAccessKey: p.settings[secretKey], SessionToken: p.settings[sessionToken]}
	advice := "repair the profile, or unset AWS_PROFILE"
	switch {
	case p.fault != nil:
		return credentials.Value{}, p.fault
	case v.AccessKeyID != "" || v.SecretAccessKey != "":
	case cmp.Or(p.settings["sso_role_name"], p.settings["sso_session"], p.settings["sso_start_url"]) != "":
		v, err = p.keysOfSSO(cc)
	case strings.TrimSpace(p.settings["credential_process"]) != "":
		v, err = keysOfProcess(p.settings["credential_process"])
		advice = "check its credential_process, which must be a program that prints keys"
	}
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		err = errNoPair
	}
	if err != nil {
		return credentials.Value{}, p.errorf("%.300q: %s", err.Error(), advice)
	}
	s.SetExpiration(v.Expiration, credentials.DefaultExpiryWindow)
	v.SignerType = credentials.SignatureV4
	return v, nil
}

func keysOfProcess(line string) (v credentials.Value, err error) {
	words := splitWords(line)
	if _, err := exec.LookPath(line); err == nil { // The parser has taken the quotes off a path without arguments.
		words = []string{line}
	}
	out, err := exec.Command(words[0], words[1:]...).Output()
	if err == nil {
		err = json.Unmarshal(out, &v)
	}
	return v, err
}

// keysOfSSO gives the S3 library a file that it reads correctly. A start URL often has a #.
// The file holds no secret.
func (p *profile) keysOfSSO(cc *credentials.CredContext) (credentials.Value, error) {
	settings := maps.Clone(p.settings)
	maps.Copy(settings, p.session)
	text := ini.Empty()
	for name, value := range settings {
		if strings.HasPrefix(name, "sso_") {
			text.Section("sso").Key(name).SetValue(value)
		}
	}
	file, err := os.CreateTemp("", "shardkv-sso-")
	if err != nil {
		return credentials.Value{}, err
	}
	defer os.Remove(file.Name())
	_, err = text.WriteTo(file)
	if err := errors.Join(err, file.Close()); err != nil {
		return credentials.Value{}, err
	}
	return credentials.NewFileAWSCredentials(file.Name(), "sso").GetWithContext(cc)
}
