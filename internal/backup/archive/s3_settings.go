package archive

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"shardkv/internal/base/textfile"
)

// newS3Client follows the AWS environment variables and, for what they lack, the AWS files.
func newS3Client(instanceRole bool) (client *minio.Client, region string, err error) {
	p, err := readProfile(cmp.Or(chosenProfile(), "default"))
	if err != nil {
		return nil, "", err
	}
	u, err := p.s3URL()
	if err != nil {
		return nil, "", err
	}
	lookup, err := p.bucketLookup(u)
	if err != nil {
		return nil, "", err
	}
	transport, err := minio.DefaultTransport(true)
	usesTLS := u.Scheme == "https" || strings.HasPrefix(p.customEndpoint("sts"), "https:")
	if bundle := p.get("ca_bundle"); bundle != "" && usesTLS && err == nil {
		transport.TLSClientConfig.RootCAs, err = readBundle(bundle)
	}
	if err != nil {
		return nil, "", err
	}
	creds, err := credentialFinder{p, instanceRole, transport}.find()
	if err != nil {
		return nil, "", err
	}
	if creds == nil && p.customEndpoint("s3") == "" { // a private server may accept anonymous requests
		return nil, "", fmt.Errorf("%w: use %s", errCredentials, credentialSources)
	}
	if creds == nil {
		creds = credentials.NewStatic("", "", "", credentials.SignatureAnonymous)
	}
	client, err = minio.New(u.Host, &minio.Options{Secure: u.Scheme == "https", Region: p.region(), Creds: creds, Transport: transport, BucketLookup: lookup})
	if err != nil {
		return nil, "", err
	}

	// The library applies these two only to Amazon's servers.
	if dualStack := cmp.Or(p.get("use_dualstack_endpoint"), p.settings["s3.use_dualstack_endpoint"]); dualStack != "" {
		client.SetS3EnableDualstack(isTrue(dualStack))
	}
	if isTrue(p.settings["s3.use_accelerate_endpoint"]) && u.Host == amazonS3 {
		client.SetS3TransferAccelerate("s3-accelerate.amazonaws.com")
	}
	return client, p.region(), nil
}

const amazonS3 = "s3.amazonaws.com"

func (p *profile) region() string {
	return cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), p.settings["region"])
}

func (p *profile) regionOrDefault() string { return cmp.Or(p.region(), "us-east-1") }

// customEndpoint returns the URL that is set for "s3" or "sts", or "" for Amazon's.
func (p *profile) customEndpoint(service string) string {
	if isTrue(p.get("ignore_configured_endpoint_urls")) {
		return ""
	}
	nested := service + ".endpoint_url"
	return cmp.Or(endpointVariable(service), p.services[nested], p.settings["endpoint_url"], p.settings[nested])
}

func endpointVariable(service string) string {
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_"+strings.ToUpper(service)), os.Getenv("AWS_ENDPOINT_URL"))
}

func (p *profile) s3URL() (*url.URL, error) {
	if name := p.settings["services"]; name != "" && p.services == nil && endpointVariable("s3") == "" {
		return nil, fmt.Errorf("the AWS profile %q names the services %q: add that [services] section to the config file", p.name, name)
	}
	amazon := amazonS3
	if isTrue(p.get("use_fips_endpoint")) {
		amazon = "s3-fips." + p.regionOrDefault() + ".amazonaws.com"
	}
	u, err := url.Parse(cmp.Or(p.customEndpoint("s3"), "https://"+amazon))
	if err != nil || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("the S3 endpoint (AWS_ENDPOINT_URL, or endpoint_url in the profile) must be http://HOST[:PORT] or https://HOST[:PORT]")
	}
	return u, nil
}

func (p *profile) stsURL() string {
	if custom := p.customEndpoint("sts"); custom != "" {
		return custom
	}
	switch region := p.region(); {
	case strings.HasPrefix(region, "cn-"):
		return "https://sts." + region + ".amazonaws.com.cn"
	case isTrue(p.get("use_fips_endpoint")) && !strings.HasPrefix(region, "us-gov-"): // GovCloud has no separate one.
		return "https://sts-fips." + p.regionOrDefault() + ".amazonaws.com"
	case region != "":
		return "https://sts." + region + ".amazonaws.com"
	}
	return "https://sts.amazonaws.com"
}

func (p *profile) bucketLookup(endpoint *url.URL) (minio.BucketLookupType, error) {
	style := cmp.Or(p.services["s3.addressing_style"], p.settings["s3.addressing_style"], p.settings["addressing_style"])
	switch strings.ToLower(style) {
	case "", "auto":
		return minio.BucketLookupAuto, nil
	case "path":
		return minio.BucketLookupPath, nil
	case "virtual":
		if net.ParseIP(endpoint.Hostname()) != nil { // An address has no subdomains.
			return minio.BucketLookupPath, nil
		}
		return minio.BucketLookupDNS, nil
	}
	return 0, fmt.Errorf("the AWS profile %q has the addressing_style %.40q: want auto, path or virtual", p.name, style)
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
