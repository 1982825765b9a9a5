package archive

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
)

const (
	profileKeys = "aws_access_key_id = file\naws_secret_access_key = hush\n"
	processKeys = `{"Version":1,"AccessKeyId":"process","SecretAccessKey":"hush"}`
)

// mockProfile names the profile p, and offers a container's role to fall back on. Every endpoint is
// a mock. That of SSO cannot be set, but the empty home folder has no token to ask it with.
func mockProfile(t *testing.T, config, shared string) {
	mockS3(t, func(w http.ResponseWriter, r *http.Request) { object(w, r.Header.Get("Authorization")) })
	mock := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"AccessKeyId":"container","SecretAccessKey":"s"}`)
	})
	for _, name := range []string{"AWS_ENDPOINT_URL_STS", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, mock)
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_PROFILE", "p")
	writeAWSFiles(t, config, shared)
}

// wantIdentity looks for a text in the signature of a request, or in the error.
func wantIdentity(t *testing.T, want string) {
	t.Helper()
	var signature []byte
	s, err := Open("s3://bucket", false)
	if err == nil {
		signature, err = s.get(t.Context(), "file", 1000)
	}
	got := fmt.Sprint(string(signature), err)
	if !strings.Contains(got, want) || strings.Contains(got, "hush") || strings.Contains(got, "\n") {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNamedProfile(t *testing.T) {
	for name, c := range map[string]struct{ config, shared, want string }{
		"keys":               {"", "[p]\n" + profileKeys, "=file/"},
		"nested settings":    {"[profile p]\n" + profileKeys + "s3 =\n  addressing_style = path", "", "=file/"},
		"process":            {"[profile p]\ncredential_process = echo " + processKeys, "", "=process/"},
		"only a region":      {"[profile p]\nregion = r", "", "=container/"},
		"wrong name":         {"[profile q]", "[default]\n" + profileKeys, "is in neither"},
		"failing process":    {"[profile p]\ncredential_process = false x", "", "check its credential_process"},
		"empty process":      {"[profile p]\ncredential_process = echo {}", "", "no access key"},
		"missing token":      {"", "[p]\nrole_arn = arn\nweb_identity_token_file = absent", "from the web identity"},
		"no SSO login":       {"[profile p]\nsso_session = s\nsso_account_id = 1\nsso_role_name = r", "", "aws sso login"},
		"half a pair":        {"", "[p]\naws_secret_access_key = hush", "must both be set"},
		"half, and a region": {"[profile p]\nregion = r", "[p]\naws_access_key_id = file", "no access key"},
		"damaged file":       {"[profile p]", "[p]\nhush", "cannot be read"},
	} {
		t.Run(name, func(t *testing.T) {
			mockProfile(t, c.config, c.shared)
			wantIdentity(t, c.want)
			t.Setenv("AWS_ACCESS_KEY_ID", "env")
			wantIdentity(t, c.want)
			t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
			wantIdentity(t, "=env/")
		})
	}
}

func TestDefaultProfileMustWorkOnlyIfNamed(t *testing.T) {
	mockProfile(t, "[default]\ncredential_process = false x", "")
	t.Setenv("AWS_PROFILE", "")
	wantIdentity(t, "=container/")
	t.Setenv("AWS_PROFILE", "default")
	wantIdentity(t, "check its credential_process")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", t.TempDir())
	wantIdentity(t, "cannot be read")
}

func TestFailedRenewalIsAnError(t *testing.T) {
	t.Chdir(t.TempDir())
	mockProfile(t, "[profile p]\ncredential_process = cat keys", "")
	expired := strings.Replace(processKeys, "}", `,"Expiration":"2001-01-01T00:00:00Z"}`, 1)
	must(t, os.WriteFile("keys", []byte(expired), 0o600))
	s, err := Open("s3://bucket", false)
	must(t, err)
	must(t, os.Remove("keys"))
	if _, err := s.get(t.Context(), "file", 1000); !strings.Contains(fmt.Sprint(err), `the profile "p"`) {
		t.Errorf("got %v", err)
	}
}

// If this fails, a web identity's token goes to the endpoint of another service.
func TestNestedSettingsAreNotTheProfiles(t *testing.T) {
	mockProfile(t, "[profile p]\nregion = own\ndynamodb =\n  region = other\n  endpoint_url = other\n", "")
	p, err := readProfile("p")
	must(t, err)
	if p.settings["region"] != "own" || p.settings["endpoint_url"] != "" {
		t.Errorf("got %v", p.settings)
	}
}
