package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	ucli "github.com/urfave/cli/v3"
)

// If this fails, `backup follow` saves nothing after a change of its password, until it is restarted.
func TestClientFollowsARotationOfThePassword(t *testing.T) {
	var valid atomic.Value
	var requests atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if _, password, _ := r.BasicAuth(); password != valid.Load() {
			http.Error(w, `{"error": "wrong"}`, http.StatusUnauthorized)
		}
	}))
	defer node.Close()
	addr := node.Listener.Addr().String()
	t.Chdir(t.TempDir())
	const nodeFile = "listen.http = %q\nusers = [{name = 'ops', passwords_file = 'passwords', access = 'admin'}]"
	os.WriteFile("node.toml", fmt.Appendf(nil, nodeFile, addr), 0o600)

	for _, source := range []struct{ args, user, file string }{{"--addr " + addr, "ops", "passwords"}, {"--config node.toml", "", ""}} {
		t.Setenv("SHARDKV_USER", source.user)
		t.Setenv("SHARDKV_PASSWORD_FILE", source.file)
		os.WriteFile("passwords", []byte("old\r\n"), 0o600)
		app := new(command).app()
		var cl *client
		app.Action = func(ctx context.Context, cmd *ucli.Command) (err error) {
			cl, err = newClient(ctx, cmd)
			return err
		}
		if err := app.Run(t.Context(), strings.Fields("shardkv "+source.args)); err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			name, file, valid string
			requests          int32
			refused           bool
		}{
			{"at first", "old", "old", 1, false},
			{"the file is ahead of the node", "new", "old", 1, false},
			{"the node is ahead of the file", "old\n\nother\nnew\n", "new", 3, false},
			{"the accepted one is kept", "old\nnew\n", "new", 1, false},
			{"none is valid", "new\nother\n", "third", 2, true},
			{"the file is being written", "", "third", 1, true},
			{"it has been written", "third", "third", 2, false},
		} {
			os.WriteFile("passwords", []byte(step.file), 0o600)
			valid.Store(step.valid)
			requests.Store(0)
			copied := *cl
			_, err := copied.get(t.Context(), "/", nil, answerTimeout, new([]byte))
			if isWrongLogin(err) != step.refused || requests.Load() != step.requests {
				t.Errorf("%s, %s: %d requests and %v, want %d", source.args, step.name, requests.Load(), err, step.requests)
			}
		}
	}
}

func TestUnusablePasswordFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	os.WriteFile("empty", []byte("\n \n"), 0o600)
	os.WriteFile("hashed", []byte("sha256:00\n"), 0o600)
	os.WriteFile("large", []byte(strings.Repeat("x\n", maxPasswordFile)), 0o600)
	for _, file := range []string{"missing", "empty", "hashed", "large", "."} {
		t.Setenv("SHARDKV_PASSWORD_FILE", file)
		if got := chosenNode(""); !strings.HasPrefix(got, "SHARDKV_PASSWORD_FILE: ") {
			t.Errorf("%s: %s", file, got)
		}
	}
}
