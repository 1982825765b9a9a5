package archive

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// isolateAWS hides the user's own AWS settings.
func isolateAWS(t *testing.T) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "config"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "credentials"))
}

// Reading the settings opens no connection.
func TestS3Settings(t *testing.T) {
	isolateAWS(t)
	want := func(text string) {
		t.Helper()
		client, region, err := newS3Client(false)
		got := fmt.Sprint(err)
		if err == nil {
			v, _ := client.GetCreds()
			got = fmt.Sprintln(client.EndpointURL().Host, client.EndpointURL().Scheme == "https", region, v.AccessKeyID)
		}
		if !strings.Contains(got, text) {
			t.Fatalf("got %q, want %q", got, text)
		}
	}
	want("no S3 credentials")
	must(t, os.WriteFile(os.Getenv("AWS_CONFIG_FILE"), []byte("[profile p]\nregion = r\nendpoint_url = http://127.0.0.1:1\n"), 0o600))
	must(t, os.WriteFile(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), []byte("[p]\naws_access_key_id = file\naws_secret_access_key = s\n"), 0o600))
	t.Setenv("AWS_PROFILE", "p")
	want("127.0.0.1:1 false r file")
	t.Setenv("AWS_ACCESS_KEY_ID", "env")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	t.Setenv("AWS_ENDPOINT_URL", "https://127.0.0.1:2")
	want("127.0.0.1:2 true r env")
	t.Setenv("AWS_CA_BUNDLE", os.Getenv("AWS_CONFIG_FILE"))
	want("no PEM certificate")
	t.Setenv("AWS_ENDPOINT_URL_S3", "127.0.0.1:3")
	want("must be http://")
}

// The mock answers with the host and the path that it was asked for.
func TestEndpointAndStyleInTheFiles(t *testing.T) {
	const (
		endpoint = "endpoint_url = http://localhost:PORT\n"
		services = "services = own\n[services own]\ndynamodb =\n  endpoint_url = wrong\ns3 =\n  " + endpoint
		virtual  = "s3 =\n  max_queue_size = 9\n  # a comment\n\taddressing_style=virtual\n"
		byPath   = " localhost:PORT/bucket/file"
		byHost   = " bucket.localhost:PORT/file"
	)
	for name, c := range map[string]struct{ config, shared, want string }{
		"services":         {"[default]\nendpoint_url = wrong\n" + services, "", byPath},
		"missing services": {"[default]\n" + endpoint + "services = other", "", "add that [services] section"},
		"other services":   {"[default]\n" + endpoint + "[services own]\ns3 =\n  endpoint_url = wrong", "", byPath},
		"nested endpoint":  {"[default]\ns3 =\n  " + endpoint, "", byPath},
		"profile default":  {"[profile default]\n" + endpoint, "", byPath},
		"credentials file": {"", "[default]\n" + endpoint + virtual, byHost},
		"virtual":          {"[default]\n" + virtual + services, "", byHost},
		"CRLF":             {strings.ReplaceAll("[default]\n"+virtual+services, "\n", "\r\n"), "", byHost},
		"not indented":     {"[default]\n" + endpoint + "addressing_style = virtual", "", byHost},
		"virtual, address": {"[default]\nendpoint_url = http://127.0.0.1:PORT\n" + virtual, "", " 127.0.0.1:PORT/bucket/file"},
		"unknown style":    {"[default]\n" + endpoint + "s3 =\n  addressing_style = dns", "", "want auto, path or virtual"},
	} {
		t.Run(name, func(t *testing.T) {
			mockS3(t, func(w http.ResponseWriter, r *http.Request) { object(w, " "+r.Host+r.URL.Path) })
			port := strings.NewReplacer("PORT", strings.TrimPrefix(os.Getenv("AWS_ENDPOINT_URL_S3"), "http://127.0.0.1:"))
			t.Setenv("AWS_ENDPOINT_URL_S3", "")
			writeAWSFiles(t, port.Replace(c.config), port.Replace(c.shared))
			wantIdentity(t, port.Replace(c.want))
		})
	}
}

func writeAWSFiles(t *testing.T, config, shared string) {
	must(t, os.WriteFile(os.Getenv("AWS_CONFIG_FILE"), []byte(config), 0o600))
	must(t, os.WriteFile(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), []byte(shared), 0o600))
}

// This only computes URLs. With a known region, signing one opens no connection.
func TestNamesOfAmazonsEndpoints(t *testing.T) {
	for _, c := range []struct{ setting, s3, sts string }{
		{"", "bucket.s3.dualstack.us-west-2", "sts.us-west-2"},
		{"s3 =\n  addressing_style = path", "s3.dualstack.us-west-2", "sts.us-west-2"},
		{"s3 =\n  use_accelerate_endpoint = true", "bucket.s3-accelerate", "sts.us-west-2"},
		{"use_dualstack_endpoint = false", "bucket.s3.us-west-2", "sts.us-west-2"},
		{"use_fips_endpoint = true", "bucket.s3-fips.us-west-2", "sts-fips.us-west-2"},
		{"endpoint_url = wrong\nignore_configured_endpoint_urls = True", "bucket.s3.dualstack.us-west-2", "sts.us-west-2"},
	} {
		isolateAWS(t)
		t.Setenv("AWS_DEFAULT_PROFILE", "p")
		writeAWSFiles(t, "[profile p]\nregion = us-west-2\n"+profileKeys+c.setting, "")
		client, region, err := newS3Client(false)
		if err != nil || region == "" {
			t.Fatalf("%q: region %q, %v", c.setting, region, err)
		}
		u, err := client.PresignedGetObject(t.Context(), "bucket", "file", time.Minute, nil)
		must(t, err)
		p, err := readProfile("p")
		must(t, err)
		if u.Host != c.s3+".amazonaws.com" || p.stsURL() != "https://"+c.sts+".amazonaws.com" {
			t.Errorf("%q: %s and %s", c.setting, u.Host, p.stsURL())
		}
	}
}
