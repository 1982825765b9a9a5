package archive

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/ini.v1"
)

// profile is what both AWS files say under one name.
type profile struct {
	name string
	// settings has a line that is indented below "s3 =" under a name such as "s3.addressing_style".
	settings map[string]string
	services map[string]string // likewise, of its [services] section; nil if there is none
	session  map[string]string // of its [sso-session] section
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
	p := &profile{name: name, settings: map[string]string{}, session: map[string]string{}}
	inConfig := copySection(p.settings, config, "profile "+name)
	if !inConfig && name == "default" {
		inConfig = copySection(p.settings, config, name)
	}

	sharedPath := awsFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	secrets := map[string]string{}
	shared, err := loadAWSFile(sharedPath)
	if err != nil {
		p.fault = p.errorf("%s cannot be read: check its permissions and syntax", sharedPath)
	} else if inShared := copySection(secrets, shared, name); !inShared && !inConfig {
		p.fault = p.errorf("it is in neither %s nor %s: correct AWS_PROFILE or source_profile", configPath, sharedPath)
	}
	if secrets[accessKey] != "" && secrets[secretKey] != "" { // Keys of two files do not mix.
		delete(p.settings, sessionToken)
	} else if p.hasPair() {
		for _, name := range []string{accessKey, secretKey, sessionToken} {
			delete(secrets, name)
		}
	}
	maps.Copy(p.settings, secrets)
	copySection(p.session, config, "sso-session "+p.settings["sso_session"])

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

var (
	// In the AWS files a comment begins only after a space. The parser would also cut a value such as ab#cd.
	inlineComment = regexp.MustCompile(`[ \t]+[#;].*`)
	// A word may be quoted, also after an option's equals sign. Other quotes are ordinary characters.
	word = regexp.MustCompile(`([\w-]+=)?(?:"([^"]*)"|'([^']*)')(\S*)|((?:\\ |\S)+)`)
)

// splitWords splits a section's name or a command line.
func splitWords(text string) (words []string) {
	for _, parts := range word.FindAllStringSubmatch(text, -1) {
		words = append(words, strings.Join(parts[1:5], "")+strings.ReplaceAll(parts[5], `\ `, " "))
	}
	return words
}

// loadAWSFile takes a missing file for an empty one. AWS's library for Go cannot take its place,
// since that refuses or ignores parts of what AWS's command line writes: see TestFilesAgainstAWS.
func loadAWSFile(path string) (*ini.File, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	options := ini.LoadOptions{AllowNestedValues: true, InsensitiveKeys: true, IgnoreInlineComment: true, IgnoreContinuation: true}
	return ini.LoadSources(options, inlineComment.ReplaceAll(text, nil))
}

// copySection says whether the file has the section.
func copySection(settings map[string]string, file *ini.File, name string) bool {
	sections := slices.DeleteFunc(file.Sections(), func(s *ini.Section) bool {
		return s.Name() != name && strings.Join(splitWords(s.Name()), " ") != name
	})
	for _, section := range sections {
		copyKeys(settings, section)
	}
	return len(sections) > 0
}

func copyKeys(settings map[string]string, section *ini.Section) {
	for _, key := range section.Keys() {
		settings[key.Name()] = key.Value()
		lines := []byte(strings.Join(key.NestedValues(), "\n"))
		nested, err := ini.LoadSources(ini.LoadOptions{InsensitiveKeys: true, SkipUnrecognizableLines: true, IgnoreInlineComment: true}, lines)
		if err != nil {
			continue
		}
		for inner, value := range nested.Section("").KeysHash() {
			settings[key.Name()+"."+inner] = value
		}
	}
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
		case accessKey, secretKey, sessionToken, "credential_process", "credential_source", "source_profile", "login_session":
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
