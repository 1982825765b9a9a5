//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/pointtest"
	"shardkv/internal/version"
)

// sendForm sends the commands of a form as a pipeline, and returns the length of its replies. In a
// form, K stands for the key, V for the value, and an underscore for a space within a word.
func sendForm(t testing.TB, client *redis.Client, form, key, value string) (size int) {
	t.Helper()
	pipe := client.Pipeline()
	for line := range strings.SplitSeq(form, ";") {
		var args []any
		for _, word := range strings.Fields(line) {
			switch word {
			case "K":
				args = append(args, key)
			case "V":
				args = append(args, value)
			default:
				args = append(args, strings.ReplaceAll(word, "_", " "))
			}
		}
		pipe.Do(t.Context(), args...)
	}
	cmds, err := pipe.Exec(t.Context())
	must(t, err)
	for _, cmd := range cmds {
		size += len(fmt.Sprint(cmd.(*redis.Cmd).Val()))
	}
	return size
}

// bytesWritten returns what the nodes have written to their disks.
func bytesWritten(t testing.TB, c *harness.Cluster) (sum int) {
	for _, n := range c.Nodes {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", n.Pid()))
		must(t, err)
		_, rest, _ := strings.Cut(string(text), "\nwrite_bytes:")
		var bytes int
		_, err = fmt.Sscan(rest, &bytes)
		must(t, err)
		sum += bytes
	}
	return sum
}

func cpuOf(c *harness.Cluster) (seconds float64) {
	for _, n := range c.Nodes {
		seconds += harness.CPUSeconds(n.Pid())
	}
	return seconds
}

// If this fails, a change of an expiry writes its value again: in the store, in the log or as a stored reply.
func TestExpiriesCostTheSameAtAnySize(t *testing.T) {
	skipIfShort(t)
	home := harness.Three(1, 2)[0]
	home.Extra = "[memory]\ntotal = \"512MiB\"\n" // Its memtables are soon flushed.
	c := startShape(t, 256, 1, 2, home, harness.Spec{Name: "gateway"})
	client := dialPatiently(t, c.Node("gateway"))
	const sessionView = "GET K;EXPIRE K 9000"
	loads := []struct {
		keys, size int
		set        string
		forms      []string
	}{
		{600, 30_000, "SET K V", []string{sessionView, "GETEX K EX 9000"}},
		{40, 900_000, "SET K V", []string{
			"PEXPIRE K 9000000", "PERSIST K;EXPIREAT K 4000000000", "GETEX K EX 9000", "GETEX K PERSIST", "MULTI;GETEX K EX 9000;EXEC",
			"MULTI;" + sessionView + ";EXEC", "EVAL redis.call('expire',KEYS[1],9000)_return_redis.call('get',KEYS[1]) 1 K",
		}},
		{40, 900_000, "HSETEX K EX 9000 FIELDS 1 f V", []string{
			"EXPIRE K 9000", "HPERSIST K FIELDS 1 f;HEXPIRE K 9000 FIELDS 1 f", "HGETEX K EX 9000 FIELDS 1 f",
		}},
	}
	for i, l := range loads {
		for _, size := range []int{100, l.size} {
			for key := range l.keys {
				sendForm(t, client, l.set, fmt.Sprint(i, size, key), randomValue(size))
			}
		}
	}
	restartWith(t, c.Nodes[0], thisRelease) // The values are in tables now.
	must(t, c.AwaitServing(leaderBound))
	for i, l := range loads {
		for _, form := range l.forms {
			cost := func(size int) (bytes int, cpu time.Duration) {
				written, seconds := bytesWritten(t, c), cpuOf(c)
				for key := range l.keys {
					if got := sendForm(t, client, form, fmt.Sprint(i, size, key), ""); got < size && strings.Contains(strings.ToUpper(form), "GET") {
						t.Fatalf("%s returns %d of %d bytes", form, got, size)
					}
				}
				return (bytesWritten(t, c) - written) / l.keys, time.Duration((cpuOf(c) - seconds) * 1e9 / float64(l.keys))
			}
			small, smallCPU := cost(100)
			large, largeCPU := cost(l.size)
			t.Logf("%.40s writes %d bytes in %v, and for a value of %d it writes %d in %v", form, small, smallCPU, l.size, large, largeCPU)
			if large > 3*small {
				t.Errorf("%s: that is too much", form)
			}
		}
	}
}

// Long values of the last release, and new ones, go through finalize, moves, restore points and a cache.
func TestLongValuesKeepThroughAnUpgrade(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := clusterOf(t, lastRelease(t), 1, 2)
	a, dir := c.Nodes[0], t.TempDir()
	must(t, c.AwaitServing(leaderBound))
	want := map[string]string{}
	var reads []string
	write := func(prefix string) {
		client := dialPatiently(t, a)
		for i, size := range []int{21_000, 30_000, 200_000, 900_000} {
			key, value := fmt.Sprint(prefix, i), randomValue(size)
			sendForm(t, client, "SET K V EX 9000", key, value)
			sendForm(t, client, "HSETEX K EX 9000 FIELDS 1 f V", "hash:"+key, value)
			if want[key] == "" {
				reads = append(reads, "GET "+key, "PEXPIRETIME "+key, "HGETALL hash:"+key, "HPEXPIRETIME hash:"+key+" FIELDS 1 f")
			}
			want[key] = value
		}
	}
	prolong := func() {
		client := dialPatiently(t, c.Nodes[1])
		for key, value := range want {
			sendForm(t, client, "HEXPIRE K 9000 FIELDS 1 f", "hash:"+key, "")
			got, err := client.GetEx(t.Context(), key, time.Hour).Result()
			if field := client.HGet(t.Context(), "hash:"+key, "f").Val(); got != value || field != value {
				t.Fatalf("%s has %d and %d of %d bytes: %v", key, len(got), len(field), len(value), err)
			}
		}
	}
	write("old")
	for _, n := range c.Nodes {
		restartWith(t, n, thisRelease)
		must(t, c.AwaitServing(leaderBound))
		prolong()
	}
	replicasEqual(t, a)
	cli(t, a, 0, "upgrade", "finalize")
	wantVersion(t, version.Latest, c.Nodes...)
	write("new")
	cli(t, a, 0, "group", "leave", "2")
	prolong()
	group(t, a, "join", "2")

	points, err := pointtest.Open(t.Context(), dir, a.Post)
	must(t, err)
	defer points.Close()
	save := func() int64 {
		p, err := points.Save(t.Context(), false)
		must(t, err)
		must(t, points.Check(t.Context(), p))
		return p.StoredBytes
	}
	save()
	for key := range want {
		repliesTo(t, a, "EXPIRE "+key+" 8000")
	}
	if bytes := save(); bytes > 10_000 {
		t.Errorf("new expiries make a point of %d bytes", bytes)
	}
	write("new")
	save()
	prolong()
	save()
	replicasEqual(t, a)
	dst := emptyNode(t, 4, 1)
	wantBackup(t, dst, 0, "", "restore", dir, "--at", "latest")
	wantSameReplies(t, a, dst, reads...)
	if out := wantBackup(t, a, 0, "", "restore", dir, "--at", "latest", "--match", "*", "--dry-run"); strings.Contains(out, "differ") {
		t.Errorf("the keys are as they were saved:\n%s", out)
	}

	cli(t, a, 0, "cache", "set", "0", "--size", "1MiB", "--force")
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if now := onlyCache(t, a); now.Evicted == 0 || now.Used > now.Size {
			return fmt.Errorf("the cache is %+v", now)
		}
		return nil
	}))
	replicasEqual(t, a)
}

// BenchmarkLongValues shows the CPU that the nodes take for a command. SHARDKV_BIN chooses another release.
func BenchmarkLongValues(b *testing.B) {
	c := startShape(b, 256, 3, 1, append(harness.Three(1), harness.Spec{Name: "gateway"})...)
	for _, size := range []int{30_000, 900_000} {
		value, keys := randomValue(size), 30_000_000/size
		for _, form := range []string{"SET K V", "EVAL return_redis.call('get',KEYS[1]) 1 K", "MGET K x y", "GET K", "GETEX K EX 9000"} {
			for role, n := range map[string]*harness.Node{"leader": leader(b, c, 1), "gateway": c.Node("gateway")} {
				b.Run(fmt.Sprint(size, "/", form[:4], "/", role), func(b *testing.B) {
					client, before := dialPatiently(b, n), cpuOf(c)
					for i := range 3 * keys {
						sendForm(b, client, form, fmt.Sprint(i%keys), value)
					}
					b.ReportMetric((cpuOf(c)-before)*1e6/float64(3*keys), "µs/command")
				})
			}
		}
	}
}
