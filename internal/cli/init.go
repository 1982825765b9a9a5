package cli

import (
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
	"slices"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/transport/certs"
	"shardkv/node/api"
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
	name                         string
	hosts                        []string
	clusterClients, plainClients bool
}

// configFile returns the text of shardkv.toml, with a new gossip key and a new password for the admin.
func (n initSettings) configFile(appPassword string) string {
	gossipKey := make([]byte, 32)
	rand.Read(gossipKey)
	values := map[string]string{
		"name":           strconv.Quote(n.name), // A name is printable, so Go's quoting is valid TOML.
		"shards":         "256",
		"wildcard":       "0.0.0.0",
		"join":           `"` + strings.Join(n.hosts, `", "`) + `"`,
		"gossip_key":     base64.StdEncoding.EncodeToString(gossipKey),
		"client_mode":    "standalone = true # clients see a single Redis",
		"client_tls":     strconv.FormatBool(!n.plainClients),
		"admin_password": rand.Text(),
		"app_hash":       fmt.Sprintf("%s%x", config.HashPrefix, sha256.Sum256([]byte(appPassword))),
	}
	if len(n.hosts) > 25 { // Each host should have about ten shards or more.
		values["shards"] = "512"
	}
	if len(n.hosts) == 1 {
		values["replicas"] = "ctrler_replicas = \"auto\" # one copy at first, and three once there are three hosts\ngroup_replicas  = \"auto\"\n"
	}
	if strings.Contains(values["join"], ":") {
		values["wildcard"] = "[::]"
	}
	if n.clusterClients {
		values["client_mode"] = "strict_cluster = true # for cluster-aware clients"
	}
	return os.Expand(initTemplate, func(name string) string { return values[name] })
}

func (c *command) initCluster() *ucli.Command {
	return &ucli.Command{
		Name:      "init",
		Usage:     "write the configuration of a new, secure cluster: one folder, the same for every host",
		ArgsUsage: "HOST…",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "out", Usage: "write to `DIR`, which must be new or empty", Value: "shardkv-config"},
			&ucli.StringFlag{Name: "name", Usage: "call the cluster `NAME`", Value: config.Default().Cluster.Name},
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
	name := cmd.String("name")
	if err := checkClusterName(name); err != nil {
		return err
	}
	cluster := initSettings{name: name, hosts: hosts, clusterClients: cmd.Bool("cluster-clients"), plainClients: cmd.Bool("plain-clients")}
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
	if cluster.plainClients {
		transport = "without TLS"
	}
	return c.print(fmt.Sprintf(initSteps, dir, api.ShellWord(filepath.Clean(dir)), transport, strings.Join(sentinels, " ")))
}

func checkClusterName(name string) error {
	trial := config.Default()
	trial.Cluster.Name = name
	_, err := trial.Complete(config.Host{Name: "trial"})
	if bad, ok := errors.AsType[*config.Error](err); ok {
		return usagef("--name: %s", bad.Faults[0].Text)
	}
	return err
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
	appPassword := rand.Text()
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
	_, err = toml.WriteString(n.configFile(appPassword))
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
