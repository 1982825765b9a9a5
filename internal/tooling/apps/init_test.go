//go:build apps

package apps

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/transport/certs"
)

const initFolder = "/run/home/shardkv-config/"

// TestReadmeInit follows "Run a real cluster" to the letter. Only sudo and systemctl are stand-ins.
func TestReadmeInit(t *testing.T) {
	h, isolated := emulateHosts(t, 5)
	if !isolated {
		return
	}
	h.startCluster()
	once, onEach, _ := readmeSteps(t)

	secure := takeClientSettings(t)
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: []string{"10.0.0.1:26379", "10.0.0.2:26379", "10.0.0.3:26379"}, TLSConfig: secure,
		Username: os.Getenv("SHARDKV_USER"), Password: os.Getenv("SHARDKV_PASSWORD"),
		SentinelUsername: os.Getenv("SHARDKV_USER"), SentinelPassword: os.Getenv("SHARDKV_PASSWORD"),
	})
	defer client.Close()
	writers := map[string]func(key string) error{
		"go-redis": func(key string) error { return client.Set(t.Context(), key, "stored", 0).Err() },
		"redis-py": startSecureClient(t, "python", "secure_client.py"),
		"ioredis":  startSecureClient(t, "node", "secure_client.js"),
	}
	writeAll := func(suffix string) {
		for name, write := range writers {
			must(t, harness.Await(time.Minute, func(context.Context) error { return write(name + suffix) }))
		}
	}
	writeAll(":before")
	for _, flush := range [][]any{{"FLUSHALL"}, {"FLUSHDB"}, {"FUNCTION", "FLUSH"}} {
		if err := client.Do(t.Context(), flush...).Err(); !redis.HasErrorPrefix(err, "NOPERM") {
			t.Errorf("%v as app: %v", flush, err)
		}
	}
	checkStrangerGetsNothing(t, secure)

	master := h.await(1, "shardkv locate key -o json", `"leader":"(host-\d)"`)[1]
	h.run("kill -KILL $(cat /run/" + master + ".pid)")
	writeAll(":after")
	h.run("on " + strings.TrimPrefix(master, "host-") + " 'systemctl enable --now shardkv'")

	h.on(5, "mkdir other; cd other\n"+once+onEach)
	h.on(4, onEach)
	h.await(4, "shardkv members -o json", `"node":"host-4"[^}]*"client":"10\.0\.0\.4:7379"[^}]*"groups":\[\d`)
	for name := range writers {
		h.await(4, fmt.Sprintf("shardkv get %s:before; shardkv get %[1]s:after", name), "^stored\nstored\n$")
	}
	h.await(4, "as_service shardkv backup create /var/lib/shardkv/backup", "keys: 6,")
	h.await(5, "shardkv status", `no answer from 10\.0\.0\.1`)
	h.await(5, "! shardkv status --config /etc/shardkv/shardkv.toml --addr 10.0.0.1", "gets no login")
	if members := h.on(1, "shardkv members"); strings.Contains(members, "host-5") {
		t.Errorf("a node of another init has joined:\n%s", members)
	}

	const check = "shardkv check /etc/shardkv/shardkv.toml"
	h.await(1, check, "^/etc/shardkv/shardkv.toml is fine")
	h.await(1, "chmod 600 /etc/shardkv/ca-key.pem; "+check, "user shardkv cannot read /etc/shardkv/ca-key.pem")

	// A host with a public address advertises that, and not Docker's.
	h.run("add_host 6")
	h.on(6, "ip address flush eth0; ip address add 203.0.113.6/24 dev eth0; mkdir public; cd public; shardkv init 203.0.113.6 --plain-clients\n"+onEach)
	h.await(6, "shardkv status --check -o json", `"client":"203\.0\.113\.6:7379"`)
	h.await(6, "shardkv status --check", `host-6 has ports that are unprotected beyond loopback \(client, sentinel\)`)
	h.await(6, "shardkv set key value; cat /run/host-6.log", "listen.client: .* is unprotected")
}

// emulateHosts makes so many hosts. If the test is not isolated yet, it runs it again instead.
func emulateHosts(t *testing.T, hosts int) (h emulatedHosts, isolated bool) {
	if os.Getenv("SHARDKV_TEST_ISOLATED") == "" {
		rerunIsolated(t)
		return h, false
	}
	h = emulatedHosts{t}
	h.run(`prepare "$SHARDKV_BIN" ../../../deploy; for n in $(seq "$1"); do add_host $n; done`, fmt.Sprint(hosts))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(h.run("tail -n 15 /run/*.log"))
		}
	})
	return h, true
}

// rerunIsolated runs the test in new namespaces, whose processes, mounts and links end with it.
func rerunIsolated(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Fatal("namespaces need root: run this test as root")
	}
	bin, err := harness.Binary()
	must(t, err)
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount-proc", "--net", "--pid", "--kill-child", os.Args[0], "-test.timeout=10m", "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "SHARDKV_TEST_ISOLATED=1", "SHARDKV_BIN="+bin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}

func readmeSteps(t *testing.T) (once, onEach, status string) {
	readme, err := os.ReadFile("../../../README.md")
	must(t, err)
	_, section, _ := strings.Cut(string(readme), "## Run a real cluster")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, 3)
	once, onEach, status = blocks[0][1], blocks[1][1], blocks[2][1]
	const copies = 3 // of the folder, one for each host
	if n := copies + strings.Count(once+strings.Repeat(onEach, 3)+status, "\n"); n > 12 {
		t.Errorf("the set-up takes %d commands, want 12 or fewer", n)
	}
	return once, onEach, status
}

// emulatedHosts runs scripts with the functions of testdata/hosts.sh.
type emulatedHosts struct{ t *testing.T }

// startCluster takes the README's steps on the first three hosts.
func (h emulatedHosts) startCluster() {
	once, onEach, status := readmeSteps(h.t)
	h.on(1, once)
	for _, n := range []int{1, 2, 3} {
		h.on(n, onEach)
	}
	for _, n := range []int{1, 2, 3} {
		h.await(n, "shardkv status --check -o json", `"warnings":\[\]`)
		h.on(n, status)
	}
}

func (h emulatedHosts) try(script string, args ...string) (string, error) {
	cmd := exec.Command("bash", append([]string{"-c", ". testdata/hosts.sh; " + script, "bash"}, args...)...)
	cmd.Env = []string{"SHARDKV_BIN=" + os.Getenv("SHARDKV_BIN")}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %q: %w\n%s", script, args, err, out)
	}
	return string(out), err
}

func (h emulatedHosts) run(script string, args ...string) string {
	h.t.Helper()
	out, err := h.try(script, args...)
	must(h.t, err)
	return out
}

func (h emulatedHosts) on(host int, script string) string {
	h.t.Helper()
	return h.run(`on "$@"`, fmt.Sprint(host), script)
}

// await repeats a script on a host until it succeeds with output that matches.
func (h emulatedHosts) await(host int, script, pattern string) (match []string) {
	h.t.Helper()
	must(h.t, harness.Await(time.Minute, func(context.Context) error {
		out, err := h.try(`on "$@"`, fmt.Sprint(host), script)
		match = regexp.MustCompile(pattern).FindStringSubmatch(out)
		if err == nil && match == nil {
			err = fmt.Errorf("%s: want %s in:\n%s", script, pattern, out)
		}
		return err
	}))
	return match
}

// takeClientSettings puts client.env and the CA's path into the environment.
func takeClientSettings(t *testing.T) *tls.Config {
	env, err := os.ReadFile(initFolder + "client.env")
	must(t, err)
	for line := range strings.FieldsSeq(string(env)) {
		name, value, _ := strings.Cut(line, "=")
		t.Setenv(name, value)
	}
	t.Setenv("SHARDKV_CA", initFolder+"ca.pem")
	roots, err := certs.ReadPool(initFolder + "ca.pem")
	must(t, err)
	return &tls.Config{RootCAs: roots}
}

// startSecureClient starts a program, and returns a function that has it set a key.
func startSecureClient(t *testing.T, args ...string) func(key string) error {
	cmd := command(t, "", args)
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	replies := bufio.NewScanner(output)
	return func(key string) error {
		fmt.Fprintln(input, key)
		if !replies.Scan() || replies.Text() != "stored" {
			return fmt.Errorf("%s: %q", args, replies.Text())
		}
		return nil
	}
}

// checkStrangerGetsNothing asks each port without a login.
func checkStrangerGetsNothing(t *testing.T, secure *tls.Config) {
	ask := func(conn net.Conn, err error) string {
		if err != nil {
			return err.Error()
		}
		defer conn.Close()
		must(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		fmt.Fprint(conn, "SENTINEL MASTERS\r\nGET ioredis:before\r\nQUIT\r\n")
		answer, err := io.ReadAll(conn)
		return fmt.Sprint(string(answer), err)
	}
	data := regexp.MustCompile("stored|mymaster|host-")
	for port, refusal := range map[string]string{"7379": "NOAUTH", "26379": "NOAUTH", "7380": "certificate required", "7381": "", "7382": ""} {
		addr := "10.0.0.1:" + port
		answers := ask(net.Dial("tcp", addr)) + ask(tls.Dial("tcp", addr, secure))
		if data.MatchString(answers) || !strings.Contains(answers, refusal) {
			t.Errorf("port %s answers %q, want no data and %q", port, answers, refusal)
		}
	}
	browser := http.Client{Transport: &http.Transport{TLSClientConfig: secure}}
	for _, path := range []string{"/v1/status", "/v1/inspect?key=ioredis:before", "/debug/pprof/heap"} {
		resp, err := browser.Get("https://10.0.0.1:7382" + path)
		must(t, err)
		resp.Body.Close()
		if resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s without a login: %s", path, resp.Status)
		}
	}
}
