//go:build apps

package apps

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// TestSidekiqInAndOut runs the shardkv commands of "Move a running program", in their order.
func TestSidekiqInAndOut(t *testing.T) {
	page, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "import.md"))
	must(t, err)
	_, section, _ := strings.Cut(string(page), "## Move a running program")
	first, second, node := startRedis(t), startRedis(t), startCluster(t).Nodes[0]
	hosts := strings.NewReplacer("old-redis:6379", first, "new-redis:6379", second)
	var steps [][]string
	for _, line := range regexp.MustCompile(`(?m)^ *shardkv (.*)$`).FindAllStringSubmatch(section, -1) {
		steps = append(steps, strings.Fields(hosts.Replace(line[1])))
	}
	if len(steps) != 4 {
		t.Fatalf("the page has these commands: %q", steps)
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())

	// Each server inherits queued jobs, runs them and more, and leaves some behind.
	d := &deployment{jobs: newLedger()}
	serve := func(addr string, meanwhile func()) {
		seen := d.jobs.await(t, "the last programs have ended", func(totals) bool { return true })
		worker := start(t, addr, d.jobs, strings.Fields(sidekiq.worker)...)
		d.producers = []*program{start(t, addr, d.jobs, strings.Fields(sidekiq.client+" produce")...)}
		d.jobs.await(t, "the programs start", func(n totals) bool { return n.ready == seen.ready+2 })
		for range 2 {
			for range 100 {
				d.submit(t)
			}
			meanwhile()
			meanwhile = func() {}
		}
		d.jobs.await(t, "the jobs run", func(n totals) bool { return n.ran == d.submitted })
		must(t, worker.cmd.Process.Signal(syscall.SIGTERM))
		worker.wait(t)
		d.jobs.ended.Store(false)
		for range 300 {
			d.submit(t)
		}
		d.jobs.await(t, "the jobs are queued", func(n totals) bool { return n.queued == d.submitted })
		must(t, d.producers[0].cmd.Process.Kill())
		<-d.producers[0].done
		d.jobs.ended.Store(false)
	}

	ruby := func(addr, code string) string {
		return start(t, addr, nil, "ruby", "-rsidekiq/api", "-e", "Redis.silence_deprecations = true; "+code).wait(t)
	}
	ruby(first, `Sidekiq::Client.push("class" => "Record", "args" => ["later"], "at" => Time.now.to_f + 3600)`)
	var finish func()
	serve(first, func() { finish = startFollowing(t, adminCommand(t, node, steps[0]...)) })
	finish()
	admin(t, node, steps[1]...)
	serve(node.Client, func() {})
	admin(t, node, steps[2]...)
	admin(t, node, steps[3]...)
	serve(second, func() {})

	if n := d.jobs.await(t, "the end", func(totals) bool { return true }); n.ran != 1200 || n.missing != 300 || n.repeated+n.failed > 0 {
		t.Errorf("got %+v", n)
	}
	if got := ruby(second, "s = Sidekiq::Stats.new; p [s.processed, s.enqueued, s.scheduled_size]"); !strings.HasSuffix(got, "[1200, 300, 1]") {
		t.Errorf("processed, enqueued and scheduled: %s", got)
	}
}

// adminCommand is a command of the command line, which may take as long as the test.
func adminCommand(t testing.TB, n *harness.Node, args ...string) *exec.Cmd {
	bin, err := harness.Binary()
	must(t, err)
	return exec.CommandContext(t.Context(), bin, append(args, "--addr", n.HTTP)...)
}

// startFollowing returns once the command shows a lag below a second, or has shown a
// higher one for as long as bound. finish interrupts it.
func startFollowing(t testing.TB, cmd *exec.Cmd) (finish func()) {
	output, err := cmd.StderrPipe()
	must(t, err)
	must(t, cmd.Start())
	lines := bufio.NewScanner(output)
	for scanned := time.Now(); time.Since(scanned) < bound && lines.Scan() && !strings.HasPrefix(lines.Text(), "following, lag 0."); {
		if t.Log(lines.Text()); !strings.HasPrefix(lines.Text(), "following") {
			scanned = time.Now()
		}
	}
	return func() {
		must(t, cmd.Process.Signal(os.Interrupt))
		for lines.Scan() {
			t.Log(lines.Text())
		}
		must(t, cmd.Wait())
	}
}
