//go:build redis

package rediscopy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// startProxy passes commands on to a server, but gives its own reply to those that start with one
// of the prefixes. If that is empty, it closes the connection instead.
func startProxy(t *testing.T, e Endpoint, reply string, prefixes ...string) Endpoint {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			front, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(front, e.Addr, reply, prefixes)
		}
	}()
	return Endpoint{Addr: listener.Addr().String(), Password: e.Password}
}

// relay sends an unknown command in place of an intercepted one, so that the replies stay in order.
func relay(front net.Conn, addr, reply string, prefixes []string) {
	defer front.Close()
	back, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		defer back.Close()
		r := bufio.NewReader(front)
		for args := readRequest(r); args != nil; args = readRequest(r) {
			if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(strings.Join(args, " "), p) }) {
				args = []string{"intercepted"}
			}
			fmt.Fprintf(back, "*%d\r\n", len(args))
			for _, arg := range args {
				fmt.Fprintf(back, "$%d\r\n%s\r\n", len(arg), arg)
			}
		}
	}()
	for r := bufio.NewReader(back); ; {
		line, err := r.ReadString('\n')
		intercepted := strings.Contains(line, "'intercepted'")
		if err != nil || intercepted && reply == "" {
			return
		}
		if intercepted {
			line = reply + "\r\n"
		}
		io.WriteString(front, line)
	}
}

// readRequest returns nil at the end of the input.
func readRequest(r *bufio.Reader) (args []string) {
	var count, size int
	fmt.Fscanf(r, "*%d\n", &count)
	for range count {
		fmt.Fscanf(r, "$%d\n", &size)
		arg := make([]byte, size+2)
		if _, err := io.ReadFull(r, arg); err != nil {
			return nil
		}
		args = append(args, string(arg[:size]))
	}
	return args
}

func quietOptions(redis, shardkv Endpoint) Options {
	return Options{Redis: URL{redis, allDatabases}, Shardkv: shardkv, Progress: func(_, _ int64) {}, Report: func(Problem) {}}
}

func replacing(o Options) Options {
	o.Replace = true
	return o
}

func TestOptionalCommandsMayBeRefusedAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	_, to := startShardkv(t, false)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	run(t, src, "set k v", "hset h f v")
	loadLibrary(t, src, "a", "f")
	for _, reply := range []string{"-ERR Unknown subcommand", "-ERR unknown command", "-NOPERM no", "-DISABLED by the provider", "-unsupported", "$-1"} {
		o := quietOptions(startProxy(t, from, reply, "function", "info ", "command", "memory", "hgetall"), to)
		want := func(what string, keys int64, warnings []string, err error) {
			t.Helper()
			if err != nil || keys != 2 || len(warnings) != 1 || !strings.Contains(warnings[0], "FUNCTION LIST") {
				t.Errorf("%s with %s: %d keys, %q, %v", what, reply, keys, warnings, err)
			}
		}
		run(t, dst, "flushall")
		r, err := startFollow(t, o.Redis, to, filepath.Join(t.TempDir(), "state")).stop()
		want("follow", r.Copied, r.Warnings, err)
		followed := r
		r, err = Import(t.Context(), replacing(o))
		want("import", r.Copied, r.Warnings, err)
		if !followed.Lossy || !r.Lossy {
			t.Errorf("with %s, a library is lost in a success", reply)
		}
		c, err := Check(t.Context(), o)
		want("check", c.Compared-c.Different, c.Warnings, err)
		r, err = Export(t.Context(), replacing(o))
		if err != nil || r.Copied != 2 {
			t.Errorf("export with %s: %v, %v", reply, r, err)
		}
	}

	// An export still loads libraries, and replaces none unasked.
	run(t, src, "flushall")
	loadLibrary(t, dst, "a", "other")
	loadLibrary(t, dst, "b", "g")
	r, err := Export(t.Context(), quietOptions(startProxy(t, from, "-DISABLED", "function list"), to))
	if err != nil || r.Libraries != 1 || r.SkippedLibraries != 1 {
		t.Error(r, err)
	}
	run(t, src, "fcall f 0", "fcall g 0")

	// A source without libraries loses none.
	run(t, src, "function flush", "acl setuser default -function")
	if r, err := Import(t.Context(), replacing(quietOptions(from, to))); err != nil || r.Lossy || len(r.Warnings) > 0 {
		t.Error(r, err)
	}
}

func TestDumpAndRestoreMayBeRefusedAgainstRedis(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t), startRedis(t)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	run(t, src, "hset h f v", "rpush l a b", "expire l 1000")
	for _, reply := range []string{"-ERR unknown command", "-NOPERM no", "-DISABLED by the provider", "$-1"} {
		for _, o := range []Options{quietOptions(startProxy(t, from, reply, "dump", "hpexpiretime"), to), quietOptions(from, startProxy(t, to, reply, "restore"))} {
			run(t, dst, "flushall")
			_, err := Import(t.Context(), o)
			check(t, err)
			wantEqual(t, src, dst, "h", "l")
		}
	}
}

func TestAFailureIsNoRefusalAgainstRedis(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t), startRedis(t)
	for _, reply := range []string{"", "-BUSY Redis is busy running a script", "-ERR max number of clients reached"} {
		t.Run(reply, func(t *testing.T) {
			t.Parallel()
			_, err := Import(t.Context(), quietOptions(startProxy(t, from, reply, "function"), to))
			wantError(t, err, "the import is incomplete")
		})
	}
}

func TestExportWarnsOfHiddenFieldTimesAgainstRedis(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t), startRedis(t)
	run(t, dial(t, from, 0), "hset h f v")
	for reply, want := range map[string]bool{"-NOPERM no": true, "-ERR unknown command": false} {
		r, err := Export(t.Context(), replacing(quietOptions(to, startProxy(t, from, reply, "dump", "hpexpiretime"))))
		if err != nil || slices.Contains(r.Warnings, warnHiddenFieldTTLs) != want || r.Lossy != want {
			t.Errorf("%s: %v, %v", reply, r, err)
		}
	}
}
