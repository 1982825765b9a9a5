package cli

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	ucli "github.com/urfave/cli/v3"
)

func TestDataCommandsTurnToASeed(t *testing.T) {
	t.Chdir(t.TempDir())
	seed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"node": "seed"}`) }))
	defer seed.Close()
	_, port, _ := net.SplitHostPort(seed.Listener.Addr().String())
	file := fmt.Sprintf("listen.http = '0.0.0.0:%s'\nadvertise.http = '127.0.0.2:%[1]s'\ngossip.join = ['127.0.0.1:7381']", port)
	if err := os.WriteFile("node.toml", []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	chosen := func(args ...string) (name string) {
		app := new(command).app()
		app.Action = func(ctx context.Context, cmd *ucli.Command) error {
			cl, err := newClient(ctx, cmd)
			if err != nil {
				t.Fatal(err)
			}
			_, node, err := nodeForData(ctx, cmd, cl)
			name = node.Name
			return err
		}
		_ = app.Run(t.Context(), append([]string{"shardkv", "--config", "node.toml"}, args...))
		return name
	}
	if got := chosen(); got != "seed" {
		t.Errorf("with the file's node down, the command goes to %q", got)
	}
	if got := chosen("--addr", "127.0.0.2:"+port); got != "" {
		t.Errorf("despite --addr, the command goes to %q", got)
	}
}
