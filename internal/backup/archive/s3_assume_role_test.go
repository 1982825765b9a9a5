package archive

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
)

// serveRoles is STS and the metadata service. A role's key names the key that asked for it, and
// has expired at once.
func serveRoles(w http.ResponseWriter, r *http.Request) {
	_, signature, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	asker, _, _ := strings.Cut(signature, "/")
	key := asker + r.FormValue("WebIdentityToken") + "." + r.FormValue("RoleArn")
	if id := r.FormValue("ExternalId"); id != "" {
		key += "." + id + "." + r.FormValue("RoleSessionName") + "." + r.FormValue("DurationSeconds")
	}
	lacksToken := strings.Contains(asker, ".") && r.Header.Get("X-Amz-Security-Token") != "token"
	switch {
	case strings.HasSuffix(r.URL.Path, "/name"):
		io.WriteString(w, `{"Code":"Success","AccessKeyId":"instance","SecretAccessKey":"hush"}`)
	case strings.HasPrefix(r.URL.Path, "/latest/"):
		io.WriteString(w, "name")
	case r.FormValue("RoleArn") == "denied" || r.FormValue("RoleSessionName") == "" || lacksToken:
		http.Error(w, "<Error><Code>AccessDenied</Code><Message>not trusted</Message></Error>", http.StatusForbidden)
	default:
		fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials>`+
			`<AccessKeyId>%[2]s</AccessKeyId><SecretAccessKey>hush</SecretAccessKey><SessionToken>token</SessionToken>`+
			`<Expiration>2001-01-01T00:00:00Z</Expiration></Credentials></%[1]sResult></%[1]sResponse>`, r.FormValue("Action"), key)
	}
}

// mockRoles writes a config file. The profile "keys" is in the other file.
func mockRoles(t *testing.T, profile, config string) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("token", []byte("jwt"), 0o600))
	mockProfile(t, config, "[keys]\n"+profileKeys)
	mock := serve(t, serveRoles)
	t.Setenv("AWS_ENDPOINT_URL_STS", mock)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", mock)
	t.Setenv("AWS_PROFILE", profile)
}

func TestRoleOfAProfile(t *testing.T) {
	const chained = "source_profile = q\n[profile q]\nrole_arn = first\n"
	for name, c := range map[string]struct{ settings, want string }{
		"source profile":    {"source_profile = keys", "=file.role/"},
		"own source":        {"source_profile = SELF\n" + profileKeys, "=file.role/"},
		"own keys":          {profileKeys, "=file.role/"},
		"options":           {"source_profile = keys\nexternal_id = x\nrole_session_name = me\nduration_seconds = 900", "=file.role.x.me.900/"},
		"chain":             {chained + "source_profile = keys", "=file.first.role/"},
		"keys end a chain":  {chained + profileKeys, "=file.role/"},
		"web identity":      {"web_identity_token_file = token\n" + profileKeys, "=jwt.role/"},
		"from web identity": {chained + "web_identity_token_file = token", "=jwt.first.role/"},
		"container":         {"credential_source = EcsContainer", "=container.role/"},
		"instance":          {"credential_source = Ec2InstanceMetadata", "with --instance-role"},
		"circle":            {chained + "source_profile = SELF", "in a circle"},
		"missing source":    {"source_profile = q", "is in neither"},
		"no source":         {"", "role_arn needs"},
		"two sources":       {"source_profile = keys\ncredential_source = EcsContainer", "remove one"},
		"MFA":               {"source_profile = keys\nmfa_serial = 1", "needs an MFA code"},
		"bad duration":      {"source_profile = keys\nduration_seconds = 1h", "must be a positive number"},
		"denied":            {"source_profile = keys\nrole_arn = denied", "not trusted"},
	} {
		t.Run(name, func(t *testing.T) {
			mockRoles(t, "", "[default]\nrole_arn = role\n"+strings.ReplaceAll(c.settings, "SELF", "default"))
			wantIdentity(t, c.want)
			mockRoles(t, "p", "[profile p]\nrole_arn = role\n"+strings.ReplaceAll(c.settings, "SELF", "p"))
			wantIdentity(t, c.want)
			t.Setenv("AWS_ACCESS_KEY_ID", "env")
			t.Setenv("AWS_SECRET_ACCESS_KEY", "hush")
			wantIdentity(t, "=env/")
		})
	}
}

func wantSigner(t *testing.T, s Storage, key string) {
	t.Helper()
	if signature, err := s.get(t.Context(), "file", 1000); !strings.Contains(string(signature), "="+key+"/") {
		t.Errorf("got %q, %v; want the key %s", signature, err, key)
	}
}

func TestRoleFromTheHost(t *testing.T) {
	mockRoles(t, "", "[default]\nrole_arn = role\ncredential_source = Ec2InstanceMetadata")
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "")
	s, err := Open("s3://bucket", true)
	must(t, err)
	wantSigner(t, s, "instance.role")

	mockRoles(t, "", "[default]\nrole_arn = role\ncredential_source = Environment")
	wantIdentity(t, "is not available")
	t.Setenv("AWS_ACCESS_KEY_ID", "env")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hush")
	wantIdentity(t, "=env.role/")
}

func TestRoleIsRenewedWithItsSource(t *testing.T) {
	mockRoles(t, "", "[default]\nrole_arn = role\nsource_profile = q\n[profile q]\nrole_arn = first\nweb_identity_token_file = token")
	s, err := Open("s3://bucket", false)
	must(t, err)
	wantSigner(t, s, "jwt.first.role")
	must(t, os.WriteFile("token", []byte("later"), 0o600))
	wantSigner(t, s, "later.first.role")
}

func TestSTSInAServicesSection(t *testing.T) {
	wrong := serve(t, http.NotFound)
	mockRoles(t, "", "[default]\nrole_arn = role\nsource_profile = keys\nendpoint_url = "+wrong+
		"\nservices = own\n[services own]\nsts =\n  endpoint_url = "+serve(t, serveRoles))
	t.Setenv("AWS_ENDPOINT_URL_STS", "")
	wantIdentity(t, "=file.role/")
}
