//go:build e2e

package e2e

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/tooling/certtest"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/transport/certs"
)

// securityStep is what every node's files say after one round of a rolling change.
type securityStep struct {
	peer      string
	trusted   []*certtest.CA // the first one issues
	gossip    []string       // the first one encrypts
	passwords []string       // clients use the first one
	ownCert   bool           // the node issues its certificate
}

func (s securityStep) configure(t *testing.T, c *harness.Cluster, n *harness.Node) {
	var bundle []byte
	for _, ca := range s.trusted {
		text, err := os.ReadFile(ca.File)
		must(t, err)
		bundle = append(bundle, text...)
	}
	must(t, os.WriteFile(filepath.Join(c.Root, n.Name+"-ca.pem"), bundle, 0o644))
	must(t, certs.Write(c.Root, n.Name, s.trusted[0].Issue(n.Name, certtest.Year)))
	c.GossipKey, c.AcceptKeys = s.gossip[0], s.gossip[1:]
	files := fmt.Sprintf("cert = '%[1]s.pem'\nkey = '%[1]s-key.pem'", n.Name)
	if s.ownCert {
		_, key := certs.Paths(s.trusted[0].Dir, certs.AuthorityName)
		files = fmt.Sprintf("ca_key = %q", key)
	}
	n.Extra = fmt.Sprintf("[tls]\nca = '%s-ca.pem'\n%s\npeer = %q\n", n.Name, files, s.peer) +
		fmt.Sprintf("[[users]]\nname = 'app'\naccess = 'write'\npasswords = ['%s']\n", strings.Join(s.passwords, "', '"))
}

func gossipKeyOf(letter string) string {
	return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))
}

// securitySteps switches peer TLS on, and rotates the CA, a password and, twice, the gossip key.
func securitySteps(t *testing.T, k0 string) []securityStep {
	old, next := certtest.New(t), certtest.New(t)
	k1, k2 := gossipKeyOf("1"), gossipKeyOf("2")
	return []securityStep{
		{"off", []*certtest.CA{old}, []string{k0}, []string{"first"}, false},
		{"accept", []*certtest.CA{old}, []string{k0, k1}, []string{"first", "second"}, false},
		{"prefer", []*certtest.CA{old}, []string{k1, k0}, []string{"second", "first"}, false},
		{"require", []*certtest.CA{old}, []string{k1}, []string{"second"}, false},
		{"require", []*certtest.CA{old, next}, []string{k1, k2}, []string{"second"}, false},
		{"require", []*certtest.CA{next, old}, []string{k2, k1}, []string{"second"}, false},
		{"require", []*certtest.CA{next}, []string{k2}, []string{"second"}, false},
	}
}

// strictClient increments keys through one node, and fails the test at any other
// reply than the next number.
type strictClient struct {
	mu       sync.Mutex // held for a round, and while the node is restarted
	conn     harness.Client
	password string
	rounds   atomic.Int64
}

func (k *strictClient) round() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	commands := [][]string{{"AUTH", "app", k.password}}
	for i := range 8 {
		commands = append(commands, []string{"INCR", fmt.Sprint(k.conn.Addr, "/", i)})
	}
	want := k.rounds.Load() + 1
	for i, r := range k.conn.Pipeline(commands...) {
		if r.Err != nil || i > 0 && r.Reply != want {
			return fmt.Errorf("%v in round %d: %v, %v", commands[i], want, r.Reply, r.Err)
		}
	}
	k.rounds.Add(1)
	return nil
}

func startStrictClient(t *testing.T, n *harness.Node, password string) *strictClient {
	k := &strictClient{conn: harness.Client{Addr: n.Client}, password: password}
	var wg sync.WaitGroup
	wg.Go(func() {
		defer k.paused(k.conn.Close)
		for tick := time.Tick(5 * time.Millisecond); t.Context().Err() == nil; <-tick {
			if err := k.round(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	t.Cleanup(wg.Wait)
	return k
}

func (k *strictClient) paused(f func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f()
}

func (k *strictClient) awaitProgress(t *testing.T) {
	from := k.rounds.Load()
	must(t, harness.Await(refusedBound, func(context.Context) error {
		if k.rounds.Load() < from+3 {
			return fmt.Errorf("the client of %s makes no progress", k.conn.Addr)
		}
		return nil
	}))
}

// awaitNoProblems waits as an operator does between two hosts.
func awaitNoProblems(t testing.TB, c *harness.Cluster) {
	t.Helper()
	must(t, c.AwaitServing(leaderBound))
	for _, n := range c.Nodes {
		must(t, harness.Await(leaderBound, func(ctx context.Context) error {
			s, err := n.Status(ctx)
			if err == nil && len(s.Problems) > 0 {
				err = fmt.Errorf("%s: %q", n.Name, s.Problems)
			}
			return err
		}))
	}
}

// restartDrained restarts a node that a load balancer has taken out.
func restartDrained(t *testing.T, c *harness.Cluster, n *harness.Node, k *strictClient) {
	k.paused(func() {
		k.conn.Close()
		_, err := n.Stop()
		must(t, err)
		must(t, n.Start())
		awaitNoProblems(t, c)
	})
}

func TestTLSRotationByReload(t *testing.T) {
	skipIfShort(t)
	rollSecurity(t, securitySteps(t, gossipKeyOf("0")), reloadNode)
}

func reloadNode(t *testing.T, c *harness.Cluster, n *harness.Node, _ *strictClient) {
	must(t, n.Reload())
	awaitNoProblems(t, c)
}

// A cluster changes to tls.ca_key, rotates its CA, and goes back to certificates issued by hand.
func TestTLSRotationWithCAKey(t *testing.T) {
	skipIfShort(t)
	steps := securitySteps(t, gossipKeyOf("0"))
	steps = append(steps, steps[len(steps)-1])
	for i := 3; i < len(steps)-1; i++ {
		steps[i].ownCert = true
	}
	rollSecurity(t, steps, reloadNode)
}

// Restarts can also begin with unencrypted gossip.
func TestTLSRotationByRestart(t *testing.T) {
	skipIfShort(t)
	rollSecurity(t, securitySteps(t, ""), restartDrained)
}

func rollSecurity(t *testing.T, steps []securityStep, apply func(*testing.T, *harness.Cluster, *harness.Node, *strictClient)) {
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3, Password: "admin"}, harness.Three(1, 2)...)
	for _, n := range c.Nodes {
		steps[0].configure(t, c, n)
	}
	must(t, c.Start())
	awaitNoProblems(t, c)
	var clients []*strictClient
	for _, n := range c.Nodes {
		clients = append(clients, startStrictClient(t, n, steps[0].passwords[0]))
	}
	for _, step := range steps[1:] {
		for i, n := range c.Nodes {
			step.configure(t, c, n)
			apply(t, c, n, clients[i])
			for _, k := range clients {
				k.paused(func() { k.password = step.passwords[0] })
				k.awaitProgress(t)
			}
		}
	}
	// A process that knows only the last key and CA gets in only if the others really use them.
	restartDrained(t, c, c.Nodes[0], clients[0])
	clients[0].awaitProgress(t)
	stale := &harness.Client{Addr: c.Nodes[1].Client}
	defer stale.Close()
	if _, _, err := stale.Do("AUTH", "app", steps[0].passwords[0]); !strings.HasPrefix(fmt.Sprint(err), "WRONGPASS") {
		t.Errorf("AUTH with the retired password: %v", err)
	}
}
