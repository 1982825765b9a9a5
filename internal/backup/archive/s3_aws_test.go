//go:build s3

package archive

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
)

// TestFilesAgainstAWS holds the reading of the AWS files against AWS's library. That only reads
// files here: it makes no client and asks for no credentials.
func TestFilesAgainstAWS(t *testing.T) {
	isolateAWS(t)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	read := func(name, text, shared string) (*profile, config.SharedConfig, error) {
		writeAWSFiles(t, text, shared)
		ours, err := readProfile(name)
		must(t, err)
		theirs, err := config.LoadSharedConfigProfile(t.Context(), name, func(o *config.LoadSharedConfigOptions) {
			o.ConfigFiles = []string{os.Getenv("AWS_CONFIG_FILE")}
			o.CredentialsFiles = []string{os.Getenv("AWS_SHARED_CREDENTIALS_FILE")}
		})
		return ours, theirs, err
	}
	for text := range secretsInFiles {
		ours, theirs, err := read("p", "[profile p]"+profileWithSecret(text), "")
		if err != nil || ours.settings[secretKey] != theirs.Credentials.SecretAccessKey || ours.region() != theirs.Region {
			t.Errorf("%q: read %v, and AWS reads %q in %q (%v)", text, ours.settings, theirs.Credentials.SecretAccessKey, theirs.Region, err)
		}
	}
	// Once the library reads all of these, it can replace loadAWSFile.
	for _, c := range []struct{ text, shared string }{
		{"[profile my ops]\ns3 =\n  addressing_style = wanted", ""},
		{"[profile my ops]\ns3 =\n  endpoint_url = wanted", ""},
		{"[profile my ops]\nretry_mode = legacy\nregion = wanted", ""},
		{"[profile my ops]", "[my ops]\nendpoint_url = wanted"},
		{"[profile 'my ops']\nregion = wanted", ""},
		{"\ufeff[profile my ops]\nregion = wanted", ""},
	} {
		ours, theirs, _ := read("my ops", c.text, c.shared)
		if !strings.Contains(fmt.Sprint(ours.settings), "wanted") || strings.Contains(fmt.Sprint(theirs), "wanted") {
			t.Errorf("%q: read %v, and AWS reads %v", c, ours.settings, theirs)
		}
	}
}
