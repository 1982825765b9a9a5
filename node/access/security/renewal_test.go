package security

import (
	"os"
	"strings"
	"testing"

	"shardkv/internal/tooling/certtest"
	"shardkv/node/config"
)

func TestRenewal(t *testing.T) {
	ca := certtest.New(t)
	files := issue(ca, "a", day)
	current, err := load(files)
	if err != nil {
		t.Fatal(err)
	}
	var r Renewal
	expect := func(step, want string) {
		t.Helper()
		var got []string
		next, err := r.Check(current)
		if next != nil {
			got = append(got, "renewed")
			if !next.NotAfter().After(current.NotAfter()) {
				t.Errorf("%s: the certificate still ends at %v", step, next.NotAfter())
			}
			current = next
		}
		if err != nil {
			got = append(got, "error")
		}
		if len(r.Warnings("a")) > 0 {
			got = append(got, "warning")
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", step, got, want)
		}
	}
	expect("unchanged", "")
	expect("still unchanged", "")

	issue(ca, "a", 2*day)
	expect("just written", "")
	expect("settled", "renewed")
	expect("taken over", "")

	oldKey, _ := os.ReadFile(files.Key)
	issue(ca, "a", 3*day)
	newKey, _ := os.ReadFile(files.Key)
	os.WriteFile(files.Key, oldKey, 0o600)
	expect("a new certificate beside the old key", "")
	expect("it stays so", "error warning")
	expect("the log has it already", "warning")
	os.Remove(files.Key)
	expect("the key is gone", "")
	expect("it stays away", "error warning")
	os.WriteFile(files.Key, newKey, 0o600)
	expect("the key arrives", "")
	expect("settled again", "renewed")

	current, _ = load(config.TLS{})
	expect("without TLS", "")
	expect("still without", "")
}
