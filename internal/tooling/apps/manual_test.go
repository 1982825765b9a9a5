//go:build apps

package apps

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"shardkv/internal/tooling/manual"
)

// scene is what the examples of a section take for granted, and what they must achieve.
// A section without one starts with what the sections above it have left, and only has to succeed.
type scene struct {
	before, after string // scripts
	want          string // a pattern for the output
}

const (
	savePoint   = "shardkv backup follow /backups/points\n"
	loadLibrary = `redis-cli FUNCTION LOAD $'#!lua name=lib\nredis.register_function("one", function() return 1 end)'` + "\n"
)

var scenes = map[string]scene{
	"backup.md: Create a backup":                      {before: "shardkv set user:1 ann"},
	"backup.md: Restore a backup":                     {before: "redis-cli FLUSHALL", after: "shardkv get user:1", want: "ann\n"},
	"backup.md: Restore chosen keys":                  {before: "shardkv del user:1", want: "restored: 1 "},
	"commands.md: Compare and set":                    {want: `OK\nOK\n\(integer\) 1\n`},
	"configuration.md: Set keys from the environment": {want: "is fine"},
	"connect.md: Use HAProxy": {
		before: "cp /run/haproxy.cfg .; haproxy() { command haproxy -p haproxy.pid \"$@\"; }\n" +
			// This port shows the result of each node's health check.
			`printf 'listen stats\n bind 127.0.0.1:8404\n mode http\n stats uri /\n' >>haproxy.cfg`,
		after: `checked() { [ "$(curl 'http://127.0.0.1:8404/;csv' | grep -c L7OK)" = 3 ]; }; await checked` + "\n" +
			"redis-cli -h 127.0.0.1 -p 6379 PING; kill $(cat haproxy.pid)",
		want: "PONG",
	},
	"guarantees.md: Retry a write with `ONCE`":     {before: "shardkv set sold 41", want: `42\n.* 42\n.* 43\n`},
	"import.md: Import and export":                 {before: "other_redis SET imported yes", after: "shardkv get imported", want: "yes\n"},
	"import.md: Choose the keys":                   {before: "redis-cli FLUSHALL"},
	"import.md: Follow changes":                    {before: "redis-cli FLUSHALL", want: "caught up"},
	"import.md: Import a file":                     {before: "redis-cli FLUSHALL; other_redis SAVE; cp /run/dump.rdb ."},
	"import.md: Export to Redis":                   {before: "other_redis FLUSHALL", after: "other_redis GET imported", want: "yes\n"},
	"import.md: Move in":                           {before: "redis-cli FLUSHALL; other_redis FLUSHALL; other_redis LPUSH queue:default job", want: "caught up"},
	"import.md: Move out":                          {before: "other_redis FLUSHALL", after: "other_redis RPOP queue:default", want: "job\n"},
	"messaging.md: Wait for a job":                 {want: "job-1"},
	"operations.md: Restart a node":                {after: "await command shardkv status --check"},
	"operations.md: Use zones and weights":         {before: "set -a", after: "shardkv check /etc/shardkv/shardkv.toml", want: `\A\S+ is fine`},
	"operations.md: Move shards":                   {before: "command shardkv group move 17 1001 --wait || true"},
	"security.md: Issue certificates by hand":      {before: "ln -s . shardkv-config", after: "test -s host-a.pem -a -s host-a-key.pem"},
	"troubleshooting.md: Look into a key":          {before: "redis-cli LPUSH queue:default job", want: "job"},
	"troubleshooting.md: Profile a node":           {after: "gzip -t <cpu.pprof"},
	"undo.md: Find the last good point":            {before: "shardkv set user:1 ann; redis-cli LPUSH jobs old\n" + loadLibrary + savePoint},
	"undo.md: Bring back functions":                {before: "redis-cli FUNCTION FLUSH", want: `created: \["lib"\]`},
	"undo.md: Bring back deleted keys":             {before: "redis-cli FLUSHALL; redis-cli LPUSH jobs new", after: "shardkv get user:1", want: "ann\n"},
	"undo.md: Merge a key that was written again":  {after: "redis-cli LRANGE jobs 0 -1", want: "old\nnew\n"},
	"users.md: Change a password":                  {after: "REDISCLI_AUTH=$PASSWORD redis-cli --user app PING", want: "OK\nPONG\n"},
	"users.md: Store a user for the whole cluster": {after: "REDISCLI_AUTH=$PASSWORD redis-cli --user shop SET shop:1 x", want: "OK\nOK\n"},
	"users.md: Keep a copy of the stored users":    {want: "shop: OK"},
	"users.md: Add a user to the files": {
		after: `billing() { (REDISCLI_AUTH=$PASSWORD redis-cli -h 10.0.0.3 --user billing "$@"); }; await billing SET billing:1 x; billing SET other x || true`,
		want:  "NOPERM",
	},
}

// placeholders replaces what readers fill in. The other names and addresses are real in the test's network.
var placeholders = strings.NewReplacer(
	" /backups/", " /run/backups/",
	"2026-03-01T14:03:00.250Z", "latest",
	"REDISCLI_AUTH=PASSWORD", "REDISCLI_AUTH=$admin_password",
	"sha256:HEX", fmt.Sprintf("sha256:%x", sha256.Sum256([]byte("a-password-of-the-reader"))),
	"seconds=30", "seconds=1",
)

// TestManual runs the manual's commands, page by page, on a host of the README's cluster.
// That network reaches nothing else, so the examples keep their addresses and ports.
func TestManual(t *testing.T) {
	h, isolated := emulateHosts(t, 3)
	if !isolated {
		return
	}
	examples, err := manual.Examples("../../../docs")
	must(t, err)
	h.startForManual()
	prelude, err := os.ReadFile("testdata/manual.sh")
	must(t, err)
	sections, login := commandSections(examples)
	prelude = append(prelude, login...)

	var page string
	ran := map[string]bool{}
	for _, s := range sections {
		if s.page != page {
			page = s.page
			h.on(1, "rm -rf page /run/backups; cp -r shardkv-config page")
			s.script = "redis-cli FLUSHALL >/dev/null; redis-cli FUNCTION FLUSH >/dev/null; other_redis FLUSHALL >/dev/null\n" + s.script
		}
		ran[s.name] = true
		t.Run(s.name, func(t *testing.T) {
			must(t, os.WriteFile("/run/section.sh", []byte(string(prelude)+placeholders.Replace(s.script)+"\nfinish\n"), 0o644))
			out, err := h.try(`on 1 'cd page; timeout 120 bash /run/section.sh'`)
			if err != nil {
				t.Fatalf("%s\n%v", s.script, err)
			}
			if want := scenes[s.name].want; !regexp.MustCompile(want).MatchString(out) {
				t.Errorf("%s\nwant %q in:\n%s", s.script, want, out)
			}
		})
	}
	for name := range scenes {
		if !ran[name] {
			t.Errorf("the manual has no commands in %q: rename or delete its scene", name)
		}
	}
	t.Run("standby.md", followStandbyPage)
}

// startForManual starts the cluster, and the Redis that the examples copy from and to.
func (h emulatedHosts) startForManual() {
	server := os.Getenv("SHARDKV_REDIS_SERVER")
	if server == "" {
		server = *redisServer
	}
	redis := exec.CommandContext(h.t.Context(), server, "--bind", "10.0.0.100", "--protected-mode", "no", "--dir", "/run", "--save", "")
	must(h.t, redis.Start())
	h.run("echo 10.0.0.100 redis.example.com old-redis new-redis >>/etc/hosts; cp ../../../deploy/haproxy.cfg /run")
	// Some examples move shards, which takes a second group.
	h.run("mkdir -p /etc/default; echo SHARDKV_CLUSTER_MIN_GROUPS=2 >/etc/default/shardkv")
	h.startCluster()
	h.await(1, "shardkv status --check -o json", `(?s)"gid":1002.*"plan":\[\]`)
}

type section struct{ page, name, script string }

// commandSections returns a script for each section with commands, and the one that lets redis-cli log in.
func commandSections(examples []manual.Example) (sections []section, login string) {
	for _, e := range examples {
		script := scriptOf(e)
		if script == "" {
			continue
		}
		name := e.Page + ": " + e.Heading
		if name == "security.md: Use redis-cli" {
			login = placeholders.Replace(script)
		}
		if len(sections) == 0 || sections[len(sections)-1].name != name {
			sections = append(sections, section{page: e.Page, name: name})
		}
		sections[len(sections)-1].script += script
	}
	for i, s := range sections {
		sections[i].script = scenes[s.name].before + "\n" + s.script + scenes[s.name].after
	}
	return sections, login
}

var (
	comment = regexp.MustCompile(`(?m) +#.*$`)
	prompt  = regexp.MustCompile(`(?m)^\$ (.*\n)`)
)

// scriptOf returns what a reader does with a block, or nothing if this test leaves it out.
func scriptOf(e manual.Example) (script string) {
	switch {
	case e.Marked():
	case e.Language == "sh":
		return e.Text
	case e.Language == "console":
		for _, m := range prompt.FindAllStringSubmatch(e.Text, -1) {
			script += m[1]
		}
	case e.Language == "redis":
		return "redis-cli --no-raw <<'END' | no_errors\n" + comment.ReplaceAllString(e.Text, "") + "END\n"
	case e.Language == "toml" && strings.HasPrefix(e.Text, "[[users]]"):
		return "tee -a /run/host-?/etc/shardkv.toml >/dev/null <<'END'\n\n" + e.Text + "END\nkill -HUP $(cat /run/host-?.pid)\n"
	}
	return script
}
