package archive

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

const credentialSources = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile in ~/.aws/credentials"

// s3Settings reads the AWS environment variables and, for what they lack, the AWS files.
// It has no provider that would ask an instance metadata service.
func s3Settings() (host string, o *minio.Options, err error) {
	profile, err := awsProfile()
	if err != nil {
		return "", nil, err
	}
	custom := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), profile["endpoint_url"])
	u, err := url.Parse(cmp.Or(custom, "https://s3.amazonaws.com"))
	if err != nil || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", nil, errors.New("the S3 endpoint (AWS_ENDPOINT_URL) must be http://HOST[:PORT] or https://HOST[:PORT]")
	}
	o = &minio.Options{
		Secure: u.Scheme == "https",
		Region: cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), profile["region"]),
		Creds:  credentials.NewChainCredentials([]credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}}),
	}
	// A private server may accept anonymous requests.
	if v, err := o.Creds.GetWithContext(nil); err != nil || v.SignerType.IsAnonymous() && custom == "" {
		return "", nil, errors.New("no S3 credentials: set " + credentialSources)
	}
	if bundle := cmp.Or(os.Getenv("AWS_CA_BUNDLE"), profile["ca_bundle"]); bundle != "" && o.Secure {
		o.Transport, err = trusting(bundle)
	}
	return u.Host, o, err
}

// awsProfile returns the settings of the chosen profile in the AWS config file, if any.
func awsProfile() (map[string]string, error) {
	home, _ := os.UserHomeDir()
	path := cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(cmp.Or(home, "/"), ".aws", "config"))
	file, err := ini.LoadSources(ini.LoadOptions{Loose: true, AllowNestedValues: true}, path)
	if err != nil { // its text may quote a secret
		return nil, fmt.Errorf("%s cannot be read as an AWS config file: repair it, or set AWS_CONFIG_FILE", path)
	}
	section := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	if section != "default" {
		section = "profile " + section
	}
	return file.Section(section).KeysHash(), nil
}

func trusting(bundle string) (http.RoundTripper, error) {
	pem, err := os.ReadFile(bundle)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	transport, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	transport.TLSClientConfig.RootCAs = x509.NewCertPool()
	if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no PEM certificate", bundle)
	}
	return transport, nil
}
