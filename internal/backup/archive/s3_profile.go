package archive

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// namedProfile is the profile in AWS_PROFILE. The library's chain would drop its errors, and go on
// with another identity or none.
type namedProfile struct {
	credentials.FileAWSCredentials
	settings map[string]string // of both AWS files
}

// readNamedProfile refuses a profile that is missing, or whose role the library would ignore.
func readNamedProfile(name string) (*namedProfile, error) {
	p := &namedProfile{settings: map[string]string{}}
	p.Profile = name
	config, shared := awsFile("AWS_CONFIG_FILE", "config"), awsFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	found := false
	for _, source := range []struct{ path, section string }{{config, "profile " + name}, {shared, name}} {
		file, err := loadAWSFile(source.path)
		if err != nil { // its text may quote a secret
			return nil, p.errorf("%s cannot be read: check its permissions and syntax", source.path)
		}
		if name == "default" && !file.HasSection(source.section) {
			source.section = name
		}
		found = found || file.HasSection(source.section)
		maps.Copy(p.settings, file.Section(source.section).KeysHash())
	}
	switch {
	case !found:
		return nil, p.errorf("it is in neither %s nor %s: correct or unset AWS_PROFILE", config, shared)
	case p.settings["role_arn"] != "" && !p.isWebIdentity():
		return nil, p.errorf("role_arn works only with a web identity: set the keys that `aws configure export-credentials --format env` prints")
	}
	return p, nil
}

func (p *namedProfile) isWebIdentity() bool {
	token := cmp.Or(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), p.settings["web_identity_token_file"])
	return token != "" && !p.providesKeys()
}

// providesKeys is false for a profile that has a web identity, or only settings such as a region.
func (p *namedProfile) providesKeys() bool {
	for key := range p.settings {
		switch key {
		case "aws_access_key_id", "aws_secret_access_key", "aws_session_token", "credential_process", "credential_source", "source_profile", "login_session":
			return true
		}
		if strings.HasPrefix(key, "sso_") {
			return true
		}
	}
	return false
}

// RetrieveWithCredContext returns a pair of keys or an error, also when it renews them.
func (p *namedProfile) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := p.FileAWSCredentials.RetrieveWithCredContext(cc)
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		err = errors.New("it gives no access key and secret")
		p.FileAWSCredentials = credentials.FileAWSCredentials{Profile: p.Profile} // so that the next request asks again
	}
	switch {
	case err == nil:
		return v, nil
	case p.settings["credential_process"] != "":
		return v, p.errorf("%.300q: check its credential_process, which must be a program with arguments that prints keys", err.Error())
	}
	return v, p.errorf("%.300q: repair the profile, or unset AWS_PROFILE", err.Error())
}

func (p *namedProfile) errorf(format string, args ...any) error {
	return fmt.Errorf("%w from the profile %q: %s", errCredentials, p.Profile, fmt.Sprintf(format, args...))
}
