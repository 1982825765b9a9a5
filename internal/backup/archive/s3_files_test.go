package archive

import (
	"crypto/sha1"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// secretsInFiles has what may follow the name of a setting, and the value that it stands for.
var secretsInFiles = map[string]string{
	" = ab#cd": "ab#cd", "=ab;cd": "ab;cd", "=#ab": "#ab", " = ab # note": "ab", " = ab\t; note": "ab", ` = "ab#cd" # note`: "ab#cd",
	" = 'a b'": "a b", ": a=b": "a=b", ` = ab\`: `ab\`, ` = a"b`: `a"b`, " = %(region)s": "%(region)s", " = ab\r": "ab",
}

func profileWithSecret(text string) string {
	return " # a note\n" + secretKey + text + "\n" + accessKey + " = file\nregion = own\nsqs = ; a note\n  region = other\n"
}

func wantKeys(t *testing.T, secret string) {
	t.Helper()
	t.Setenv("AWS_REGION", "")
	client, region, err := newS3Client(false)
	must(t, err)
	if v, err := client.GetCreds(); err != nil || v.SecretAccessKey != secret || region != "own" {
		t.Errorf("got the secret %q in the region %q, %v; want %q", v.SecretAccessKey, region, err, secret)
	}
}

func TestSecretsAreReadWhole(t *testing.T) {
	for text, want := range secretsInFiles {
		mockProfile(t, "[profile p]"+profileWithSecret(text), "")
		wantKeys(t, want)
		writeAWSFiles(t, "", "[p]"+profileWithSecret(text))
		wantKeys(t, want)
	}
}

func TestTokenComesFromTheFileOfItsKeys(t *testing.T) {
	const token = sessionToken + " = token\n"
	for _, c := range []struct{ config, shared, want string }{
		{token + profileKeys, profileKeys, ""},
		{token + profileKeys, "", "token"},
		{profileKeys, token + profileKeys, "token"},
		{profileKeys, token, ""},
	} {
		mockProfile(t, "[profile p]\n"+c.config, "[p]\n"+c.shared)
		if v, err := (&profileKeySource{name: "p"}).Retrieve(); err != nil || v.SessionToken != c.want {
			t.Errorf("%q: got the token %q, %v", c, v.SessionToken, err)
		}
	}
}

func TestQuotedProfile(t *testing.T) {
	for _, header := range []string{"[profile 'my ops']", `[ profile  "my ops" ]`, "[profile my ops]"} {
		mockProfile(t, header+"\nregion = own", "[my ops]\n"+profileKeys)
		t.Setenv("AWS_PROFILE", "my ops")
		wantKeys(t, "hush")
	}
}

func TestQuotedProcess(t *testing.T) {
	t.Chdir(t.TempDir())
	script := "#!/bin/sh\n" + `echo '{"Version":1,"AccessKeyId":"process","SecretAccessKey":"'"$#$1"'"}'`
	must(t, os.WriteFile("my keys", []byte(script), 0o700))
	for line, want := range map[string]string{
		`"./my keys"`: "0", `"./my keys" "a b"`: "1a b", `'./my keys' --for="a b" c`: "2--for=a b", `./my\ keys a#b`: "1a#b",
	} {
		mockProfile(t, "[profile p]\nregion = own\ncredential_process = "+line, "")
		wantKeys(t, want)
	}
}

// The token has expired, so nobody is asked for keys.
func TestSSOFindsItsToken(t *testing.T) {
	const start = "http://127.0.0.1/start#/"
	mockProfile(t, "[profile 'p']\nsso_account_id = 1\nsso_role_name = r\nsso_start_url = "+start, "")
	cache := filepath.Join(os.Getenv("HOME"), ".aws", "sso", "cache")
	must(t, os.MkdirAll(cache, 0o700))
	must(t, os.WriteFile(fmt.Sprintf("%s/%x.json", cache, sha1.Sum([]byte(start))), []byte(`{"expiresAt":"2001-01-01T00:00:00Z"}`), 0o600))
	wantIdentity(t, "token is expired")
}

func TestKeysCanBeRotated(t *testing.T) {
	mockProfile(t, "", "[p]\n"+profileKeys)
	s, err := Open("s3://bucket", false)
	must(t, err)
	writeAWSFiles(t, "", "[p]\n"+strings.Replace(profileKeys, "file", "later", 1))
	wantSigner(t, s, "later")
}

func TestFolderMarkersAreNoFiles(t *testing.T) {
	for _, names := range [][]string{{""}, {"", "1-a", "2-b"}} {
		mockS3(t, func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, "<ListBucketResult>")
			most, _ := strconv.Atoi(r.FormValue("max-keys"))
			for i, name := range names {
				if most == 0 || i < most {
					fmt.Fprintf(w, "<Contents><Key>%s%s</Key></Contents>", r.FormValue("prefix"), name)
				}
			}
			fmt.Fprint(w, "</ListBucketResult>")
		})
		s, err := Open("s3://bucket/points", false)
		must(t, err)
		for _, dir := range []string{leasesDir, catalogsDir} {
			newest, err := series{s, dir}.newest(t.Context())
			must(t, err)
			listed, err := s.list(t.Context(), dir)
			if err != nil || newest != names[len(names)/2] || len(listed) != len(names)-1 {
				t.Errorf("of %q, the newest is %q, and %q are listed (%v)", names, newest, listed, err)
			}
		}
	}
}
