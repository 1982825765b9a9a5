package archive

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// profile is what both AWS files say under one name.
type profile struct {
	name string
	// settings has a line that is indented below "s3 =" under a name such as "s3.addressing_style".
	settings map[string]string
	services map[string]string // likewise, of its [services] section; nil if there is none
	fault    error             // why it cannot give credentials; that does not matter if the environment has keys
}

// chosenProfile returns the name that the environment gives, or "".
func chosenProfile() string {
	return cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"))
}

// readProfile leaves the errors of the parser out of its own, since they may quote a secret.
func readProfile(name string) (*profile, error) {
	configPath := awsFile("AWS_CONFIG_FILE", "config")
	config, err := loadAWSFile(configPath)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read as an AWS config file: repair it, or set AWS_CONFIG_FILE", configPath)
	}
	p := &profile{name: name, settings: map[string]string{}}
	inConfig := copySection(p.settings, config, "profile "+name)
	if !inConfig && name == "default" {
		inConfig = copySection(p.settings, config, name)
	}

	sharedPath := awsFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	shared, err := loadAWSFile(sharedPath)
	if err != nil {
		p.fault = p.errorf("%s cannot be read: check its permissions and syntax", sharedPath)
	} else if inShared := copySection(p.settings, shared, name); !inShared && !inConfig {
		p.fault = p.errorf("it is in neither %s nor %s: correct AWS_PROFILE or source_profile", configPath, sharedPath)
	}

	services := map[string]string{}
	if copySection(services, config, "services "+p.settings["services"]) {
		p.services = services
	}
	return p, nil
}

// awsFile returns the path in an environment variable, or else that of a file in ~/.aws.
func awsFile(variable, name string) string {
	home, _ := os.UserHomeDir()
	return cmp.Or(os.Getenv(variable), filepath.Join(cmp.Or(home, "/"), ".aws", name))
}

// loadAWSFile takes a missing file for an empty one.
func loadAWSFile(path string) (*ini.File, error) {
	return ini.LoadSources(ini.LoadOptions{Loose: true, AllowNestedValues: true, InsensitiveKeys: true}, path)
}

// copySection says whether the file has the section.
func copySection(settings map[string]string, file *ini.File, name string) bool {
	section, err := file.GetSection(name)
	if err != nil {
		return false
	}
	for _, key := range section.Keys() {
		settings[key.Name()] = key.Value()
		lines := []byte(strings.Join(key.NestedValues(), "\n"))
		nested, err := ini.LoadSources(ini.LoadOptions{InsensitiveKeys: true, SkipUnrecognizableLines: true}, lines)
		if err != nil {
			continue
		}
		for inner, value := range nested.Section("").KeysHash() {
			settings[key.Name()+"."+inner] = value
		}
	}
	return true
}

// get returns a setting that an environment variable overrides, such as AWS_CA_BUNDLE for ca_bundle.
func (p *profile) get(name string) string {
	return cmp.Or(os.Getenv("AWS_"+strings.ToUpper(name)), p.settings[name])
}

func isTrue(setting string) bool { return strings.EqualFold(setting, "true") }

// providesKeys is false for a profile that has a web identity, or only settings such as a region.
func (p *profile) providesKeys() bool {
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

func (p *profile) errorf(format string, args ...any) error {
	return fmt.Errorf("%w from the profile %q: %s", errCredentials, p.name, fmt.Sprintf(format, args...))
}

// ownKeys returns the keys in the profile, or those of its SSO login or process.
func (p *profile) ownKeys() (*credentials.Credentials, error) {
	creds := credentials.New(&profileKeySource{credentials.FileAWSCredentials{Profile: p.name}, p})
	_, err := creds.GetWithContext(nil)
	return creds, err
}

// profileKeySource reports the errors that the library's chain would drop to go on with another identity.
type profileKeySource struct {
	credentials.FileAWSCredentials
	profile *profile
}

// RetrieveWithCredContext returns a pair of keys or an error, also when it renews them.
func (s *profileKeySource) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := s.FileAWSCredentials.RetrieveWithCredContext(cc)
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		err = errors.New("it gives no access key and secret")
		s.FileAWSCredentials = credentials.FileAWSCredentials{Profile: s.Profile} // so that the next request asks again
	}
	switch {
	case err == nil:
		return v, nil
	case s.profile.settings["credential_process"] != "":
		return v, s.profile.errorf("%.300q: check its credential_process, which must be a program with arguments that prints keys", err.Error())
	}
	return v, s.profile.errorf("%.300q: repair the profile, or unset AWS_PROFILE", err.Error())
}
