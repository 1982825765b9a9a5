package cli

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"
	"time"

	"shardkv/internal/transport/certs"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

//go:embed init.toml.tmpl
var initTemplate string

const initSteps = `wrote shardkv.toml, ca.pem, ca-key.pem and client.env to %[1]s
Keep the folder secret, and keep a copy: later hosts need it too.

Copy it to each host that has the package, and run there:
  sudo install -g shardkv -m 640 %[2]s/* /etc/shardkv
  sudo systemctl enable --now shardkv
Without the package: shardkv serve --config %[2]s/shardkv.toml

Once all have started, on any of them:
  sudo shardkv status

Programs log in with the user and password in client.env, %[3]s.
They connect to port 7379 of any host, or ask these sentinels for "mymaster" with the same settings:
  %[4]s
`

// initSettings fills initTemplate.
type initSettings struct {
	Hosts                             []string
	ClusterClients, PlainClients      bool
	GossipKey, AdminPassword, AppHash string
}

// Shards gives each host about ten or more.
func (n initSettings) Shards() int {
	if len(n.Hosts) > 25 {
		return 512
	}
	return 256
}

// Wildcard is the address to listen on.
func (n initSettings) Wildcard() string {
	if strings.Contains(strings.Join(n.Hosts, ""), ":") {
		return "[::]"
	}
	return "0.0.0.0"
}

func (c *command) initCluster() *ucli.Command {
	return &ucli.Command{
		Name:      "init",
		Usage:     "write the configuration of a new, secure cluster: one folder, the same for every host",
		ArgsUsage: "HOST…",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "out", Usage: "write to `DIR`, which must be new or empty", Value: "shardkv-config"},
			&ucli.BoolFlag{Name: "cluster-clients", Usage: "serve cluster-aware clients, instead of acting as a single Redis"},
			&ucli.BoolFlag{Name: "plain-clients", Usage: "leave TLS off the client and Sentinel ports; they still need a password"},
		},
		Before: arity(1, config.MaxJoin),
		Action: c.runInit,
	}
}

func (c *command) runInit(ctx context.Context, cmd *ucli.Command) error {
	raw, err := asJSON(cmd)
	if err != nil {
		return err
	}
	hosts, err := initialHosts(cmd.Args().Slice())
	if err != nil {
		return err
	}
	dir := cmd.String("out")
	if dir == "" {
		return usagef("--out is empty: name a folder")
	}
	cluster := initSettings{Hosts: hosts, ClusterClients: cmd.Bool("cluster-clients"), PlainClients: cmd.Bool("plain-clients")}
	if err := cluster.write(dir); err != nil {
		return fmt.Errorf("%w: name a new or empty folder with --out", err)
	}
	c.warn(localHostWarnings(hosts))
	var sentinels []string
	for _, host := range hosts {
		sentinels = append(sentinels, net.JoinHostPort(host, "26379"))
	}
	if raw {
		return c.printJSON(map[string]any{"dir": dir, "hosts": hosts, "sentinels": sentinels})
	}
	transport := "over TLS with ca.pem"
	if cluster.PlainClients {
		transport = "without TLS"
	}
	return c.print(fmt.Sprintf(initSteps, dir, shellWord(filepath.Clean(dir)), transport, strings.Join(sentinels, " ")))
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// initialHosts checks the arguments, and returns them in the form in which they are compared.
func initialHosts(args []string) (hosts []string, err error) {
	if slices.Equal(args, []string{"help"}) {
		return nil, usagef("want the hosts of the cluster: `shardkv init --help` says more")
	}
	for _, arg := range args {
		host := strings.ToLower(strings.TrimSuffix(arg, "."))
		if ip, err := netip.ParseAddr(strings.Trim(arg, "[]")); err == nil {
			host = ip.Unmap().String()
		}
		trial := config.Default()
		trial.Gossip.Join = []string{host}
		_, err := trial.Complete(config.Host{Name: "trial"})
		if err != nil || !certs.ValidHost(host) {
			return nil, usagef("%q is not a host: want one name or IP address in each argument, without a port", clip(arg))
		}
		if slices.Contains(hosts, host) {
			return nil, usagef("%s is listed twice: name each host once", host)
		}
		hosts = append(hosts, host)
	}
	if len(hosts) == 2 {
		return nil, usagef("two hosts cannot survive the loss of either: name one host, or three or more")
	}
	return hosts, nil
}

// localHostWarnings names the hosts that the others are unlikely to reach.
func localHostWarnings(hosts []string) []string {
	var local []string
	for _, host := range hosts {
		ip := net.ParseIP(host)
		if host == "localhost" || ip.IsLoopback() || ip.IsLinkLocalUnicast() {
			local = append(local, host)
		}
	}
	if len(hosts) == 1 || len(local) == 0 {
		return nil
	}
	return []string{"other hosts may not reach " + strings.Join(local, ", ") + ": name each host by its address on the network, or use `shardkv dev` on one host"}
}

// write makes the secrets and fills the folder. After a failure it leaves no file of its own there.
func (n initSettings) write(dir string) error {
	gossipKey := make([]byte, 32)
	rand.Read(gossipKey)
	appPassword := rand.Text()
	n.GossipKey = base64.StdEncoding.EncodeToString(gossipKey)
	n.AdminPassword = rand.Text()
	n.AppHash = fmt.Sprintf("%s%x", config.HashPrefix, sha256.Sum256([]byte(appPassword)))
	var file bytes.Buffer
	if err := template.Must(template.New("").Parse(initTemplate)).Execute(&file, n); err != nil {
		return err
	}
	ca, err := certs.NewAuthority(time.Now().AddDate(0, 0, authorityDays))
	if err != nil {
		return err
	}
	if err := makeEmptyFolder(dir); err != nil {
		return err
	}
	// Of two commands that run at once, only one gets past this file.
	toml, err := os.OpenFile(filepath.Join(dir, "shardkv.toml"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteTo(toml)
	env := filepath.Join(dir, "client.env")
	login := "SHARDKV_USER=app\nSHARDKV_PASSWORD=" + appPassword + "\n"
	err = errors.Join(err, toml.Close(), os.WriteFile(env, []byte(login), 0o600), certs.Write(dir, certs.AuthorityName, ca))
	if err != nil {
		cert, key := certs.Paths(dir, certs.AuthorityName)
		for _, path := range []string{cert, key, env, toml.Name()} {
			os.Remove(path)
		}
	}
	return err
}

func makeEmptyFolder(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if len(entries) > 0 {
		return fmt.Errorf("%s is not empty, and nothing is overwritten", dir)
	}
	return err
}
