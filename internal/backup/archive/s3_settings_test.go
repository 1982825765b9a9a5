package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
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
		host, o, err := s3Settings(false)
		got := fmt.Sprint(err)
		if err == nil {
			v, _ := o.Creds.GetWithContext(nil)
			got = fmt.Sprintln(host, o.Secure, o.Region, v.AccessKeyID)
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
