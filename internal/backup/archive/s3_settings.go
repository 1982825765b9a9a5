package archive

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"
	"gopkg.in/ini.v1"

	"shardkv/internal/base/textfile"
)

// s3Settings reads the AWS environment variables and, for what they lack, the AWS files.
func s3Settings(instanceRole bool) (host string, o *minio.Options, err error) {
	profile, err := awsProfile()
	if err != nil {
		return "", nil, err
	}
	custom := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), profile["endpoint_url"])
	u, err := url.Parse(cmp.Or(custom, "https://s3.amazonaws.com"))
	if err != nil || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", nil, errors.New("the S3 endpoint (AWS_ENDPOINT_URL) must be http://HOST[:PORT] or https://HOST[:PORT]")
	}
	transport, err := minio.DefaultTransport(true)
	if bundle := cmp.Or(os.Getenv("AWS_CA_BUNDLE"), profile["ca_bundle"]); bundle != "" && u.Scheme == "https" && err == nil {
		transport.TLSClientConfig.RootCAs, err = readBundle(bundle)
	}
	if err != nil {
		return "", nil, err
	}
	creds, found, err := s3Credentials(profile, instanceRole, transport)
	if err != nil {
		return "", nil, err
	}
	if !found && custom == "" { // a private server may accept anonymous requests
		return "", nil, fmt.Errorf("%w: use %s", errCredentials, credentialSources)
	}
	return u.Host, &minio.Options{Secure: u.Scheme == "https", Region: s3Region(profile), Creds: creds, Transport: transport}, nil
}

func s3Region(profile map[string]string) string {
	return cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), profile["region"])
}

// awsProfile returns the settings of the chosen profile in the AWS config file, if any.
func awsProfile() (map[string]string, error) {
	path := awsFile("AWS_CONFIG_FILE", "config")
	file, err := loadAWSFile(path)
	if err != nil { // its text may quote a secret
		return nil, fmt.Errorf("%s cannot be read as an AWS config file: repair it, or set AWS_CONFIG_FILE", path)
	}
	section := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	if section != "default" {
		section = "profile " + section
	}
	return file.Section(section).KeysHash(), nil
}

// loadAWSFile takes a missing file for an empty one. It keeps the indented settings of a single
// service apart from those of the profile.
func loadAWSFile(path string) (*ini.File, error) {
	return ini.LoadSources(ini.LoadOptions{Loose: true, AllowNestedValues: true}, path)
}

// awsFile returns the path in an environment variable, or else that of a file in ~/.aws.
func awsFile(variable, name string) string {
	home, _ := os.UserHomeDir()
	return cmp.Or(os.Getenv(variable), filepath.Join(cmp.Or(home, "/"), ".aws", name))
}

func readBundle(path string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(textfile.Normalize(pem)) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no PEM certificate", path)
	}
	return roots, nil
}
