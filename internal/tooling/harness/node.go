package harness

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Spec says what a node is; the zero value of a field takes the cluster's or
// the product's default.
type Spec struct {
	Name   string
	Ctrler bool
	Groups []int
	Auto   bool     // roles.auto; Ctrler then only puts the node into gossip.join
	Zone   string   // with Auto
	Host   string   // address to listen on; default 127.0.0.1
	Extra  string   // more lines of TOML, whole tables
	Env    []string // more environment, KEY=value
	Flags  []string // more flags of serve
	Bin    string   // the program; default Binary
}

// LeadersInSlotMap is a variable for Spec.Env. With it, CLUSTER SLOTS names each group's leader although the node forwards.
const LeadersInSlotMap = "SHARDKV_CLIENT_STRICT_CLUSTER=false"

// Node is one member of a Cluster, whether its process runs or not.
type Node struct {
	Spec
	Dir                        string // data directory
	Client, Peer, Gossip, HTTP string // addresses
	Sentinel                   string // see AddSentinelPort
	File, Log                  string // configuration and log file
	*Process                          // nil before the first start
	cluster                    *Cluster
	delay                      *Delay // before Peer, with Settings.RoundTrip
}

// Config returns the node's TOML.
func (n *Node) config() string {
	c := n.cluster.Settings
	groups := make([]string, len(n.Groups))
	for i, gid := range n.Groups {
		groups[i] = strconv.Itoa(gid)
	}
	var b strings.Builder
	if !n.Auto {
		fmt.Fprintf(&b, "name = %q\ndata_dir = %q\n", n.Name, n.Dir)
	}
	fmt.Fprintf(&b, "[cluster]\nname = %q\nshards = %d\nctrler_replicas = %d\ngroup_replicas = %d\n", c.Name, c.Shards, c.CtrlerReplicas, c.GroupReplicas)
	if c.ReplaceAfter != "" {
		fmt.Fprintf(&b, "replace_after = %q\n", c.ReplaceAfter)
	}
	if c.RebalanceAfter != "" {
		fmt.Fprintf(&b, "rebalance_after = %q\n", c.RebalanceAfter)
	}
	if c.MinGroups > 0 {
		fmt.Fprintf(&b, "min_groups = %d\n", c.MinGroups)
	}
	if c.MaxGroups > 0 {
		fmt.Fprintf(&b, "max_groups = %d\n", c.MaxGroups)
	}
	if c.Placement != "" {
		fmt.Fprintf(&b, "placement = %q\n", c.Placement)
	}
	if n.Auto {
		b.WriteString("[roles]\nauto = true\n")
	} else {
		fmt.Fprintf(&b, "[roles]\nctrler = %v\ngroups = [%s]\n", n.Ctrler, strings.Join(groups, ", "))
		fmt.Fprintf(&b, "[listen]\nclient = %q\npeer = %q\ngossip = %q\nhttp = %q\n", n.Client, n.Peer, n.Gossip, n.HTTP)
	}
	if n.delay != nil {
		fmt.Fprintf(&b, "[advertise]\npeer = %q\n", n.delay.Addr)
	}
	fmt.Fprintf(&b, "[gossip]\njoin = [%s]\n", quoted(n.cluster.joinAddrs()))
	if c.GossipKey != "" {
		fmt.Fprintf(&b, "key = %q\n", c.GossipKey)
	}
	if len(c.AcceptKeys) > 0 {
		fmt.Fprintf(&b, "accept_keys = [%s]\n", quoted(c.AcceptKeys))
	}
	if c.Password != "" || c.Redirect {
		fmt.Fprintf(&b, "[client]\nredirect = %v\n", c.Redirect)
	}
	if c.Password != "" {
		fmt.Fprintf(&b, "password = %q\n", c.Password)
	}
	b.WriteString(n.Extra)
	return b.String()
}

// env returns the process's variables. They hold what differs between automatic nodes, whose files are the same.
func (n *Node) env() []string {
	if !n.Auto {
		return append(n.unprotectedEnv(), n.Env...)
	}
	return slices.Concat(n.unprotectedEnv(), []string{
		"SHARDKV_NAME=" + n.Name, "SHARDKV_DATA_DIR=" + n.Dir, "SHARDKV_ZONE=" + n.Zone, "SHARDKV_LISTEN_CLIENT=" + n.Client,
		"SHARDKV_LISTEN_PEER=" + n.Peer, "SHARDKV_LISTEN_GOSSIP=" + n.Gossip, "SHARDKV_LISTEN_HTTP=" + n.HTTP,
	}, n.Env)
}

// unprotectedEnv lets a node listen beyond loopback, as in a network namespace. The last release would refuse the key in its file.
func (n *Node) unprotectedEnv() []string {
	if net.ParseIP(n.Host).IsLoopback() {
		return nil
	}
	return []string{"SHARDKV_LISTEN_UNPROTECTED=client,sentinel,http,peer,gossip"}
}

func quoted(list []string) string {
	q := make([]string, len(list))
	for i, s := range list {
		q[i] = strconv.Quote(s)
	}
	return strings.Join(q, ", ")
}

// binary returns the program that the node runs.
func (n *Node) binary() (string, error) {
	if n.Bin != "" {
		return n.Bin, nil
	}
	return Binary()
}

// Start writes the configuration file and starts the process.
func (n *Node) Start() error {
	bin, err := n.binary()
	if err != nil {
		return err
	}
	if err := n.writeConfig(); err != nil {
		return err
	}
	n.Process, err = start(bin, n.Log, n.env(), append([]string{"serve", "--config", n.File}, n.Flags...)...)
	return err
}

// Kill ends the process with SIGKILL.
func (n *Node) Kill() error { _, err := n.end(syscall.SIGKILL); return err }

// Stop ends the process with SIGTERM and returns its exit status.
func (n *Node) Stop() (int, error) { return n.end(syscall.SIGTERM) }

// pauseBound is how long the threads of a process may take to stop.
const pauseBound = 5 * time.Second

// Pause stops the process's threads and returns when all have stopped; Resume
// lets them go on.
func (n *Node) Pause() error {
	if err := n.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return Await(pauseBound, func(context.Context) error {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", n.Pid()))
		if err != nil {
			return err
		}
		for _, file := range threads {
			b, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			// The state stands after the name, which may hold any byte; proc(5).
			if _, rest, _ := strings.Cut(string(b), ") "); !strings.HasPrefix(rest, "T") {
				return fmt.Errorf("a thread of %s still runs: %.20s", n.Name, rest)
			}
		}
		return nil
	})
}

// Resume continues a paused process.
func (n *Node) Resume() error { return n.Signal(syscall.SIGCONT) }

// Running says whether the process is there.
func (n *Node) Running() bool {
	if n.Process == nil {
		return false
	}
	select {
	case <-n.Exited():
		return false
	default:
		return true
	}
}

// Wipe deletes the data directory of a node that does not run.
func (n *Node) Wipe() error {
	if n.Running() {
		return fmt.Errorf("%s still runs", n.Name)
	}
	return os.RemoveAll(n.Dir)
}

// Readdress gives a node new addresses on a host; it takes effect at its next start.
func (n *Node) Readdress(host string) error {
	addrs, err := freeAddrs(host, 4)
	if err != nil {
		return err
	}
	n.Host = host
	n.Client, n.Peer, n.Gossip, n.HTTP = addrs[0], addrs[1], addrs[2], addrs[3]
	if err := n.stopDelay(); err != nil || n.cluster.RoundTrip == 0 {
		return err
	}
	n.delay, err = StartDelay(n.Peer, n.cluster.RoundTrip)
	return err
}

// AddSentinelPort gives a node a Sentinel port; it takes effect at its next start.
func (n *Node) AddSentinelPort() error {
	addrs, err := freeAddrs(n.Host, 1)
	if err != nil {
		return err
	}
	n.Sentinel = addrs[0]
	n.Env = append(slices.Clip(n.Env), "SHARDKV_LISTEN_SENTINEL="+n.Sentinel)
	return nil
}

func (n *Node) stopDelay() error {
	d := n.delay
	if d == nil {
		return nil
	}
	n.delay = nil
	return d.Close()
}

// LogTail returns the last lines of the node's log.
func (n *Node) LogTail(lines int) string {
	b, err := os.ReadFile(n.Log)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(b)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// newNode chooses the files and addresses of a node.
func (c *Cluster) newNode(s Spec) (*Node, error) {
	if s.Host == "" {
		s.Host = "127.0.0.1"
	}
	base := filepath.Join(c.Root, s.Name)
	n := &Node{Spec: s, cluster: c, Dir: base + "-data", File: base + ".toml", Log: base + ".log"}
	return n, n.Readdress(s.Host)
}
