//go:build chaos

package chaos

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/internal/tooling/chaos/history"
	"shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// These are in MiB. Disks of this size are short below 448 MiB.
const (
	autoDiskSize = 3500
	shortFree    = 400
	lowFree      = 585
)

var fourthHostMiB = flag.Int("fourth-host-mib", 1600, "data in TestAutoDiskFourthHost; the default fills 70 % of each disk")

// autoDisks is a cluster of automatic hosts with small disks, under checked clients.
type autoDisks struct {
	*disks
	load *load.Load
	stop func()
}

// newAutoDisks forms a cluster from the first of so many hosts. The first host has the clients.
func newAutoDisks(t *testing.T, hosts, first, dataMiB int) *autoDisks {
	return newAutoDisksOfSize(t, autoDiskSize, hosts, first, dataMiB)
}

func newAutoDisksOfSize(t *testing.T, diskMiB, hosts, first, dataMiB int) *autoDisks {
	specs := harness.Automatic(hosts)
	for i := range specs {
		specs[i].Zone = ""
	}
	settings := harness.Settings{Shards: 64, CtrlerReplicas: 3, GroupReplicas: 3, RebalanceAfter: "3s", ReplaceAfter: "20s"}
	d := &autoDisks{disks: mountDisks(t, fmt.Sprint(diskMiB, "m"), settings, specs)}
	must(t, d.cluster.Start(d.cluster.Nodes[:first]...))
	d.awaitEven("formed")
	d.write("bulk", 16*dataMiB, 64<<10)
	must(t, load.Fill(d.targets()[:1], 50))
	d.load = load.Start(1, 1, func() []load.Target { return d.targets()[:1] })
	d.stop = sync.OnceFunc(d.load.Stop)
	t.Cleanup(d.stop)
	return d
}

// write sets keys to values that do not compress.
func (d *autoDisks) write(prefix string, keys, size int) {
	d.t.Helper()
	d.writePadded(prefix, keys, size, size)
}

// writePadded sets keys to values of so many random bytes, followed by zeros.
func (d *autoDisks) writePadded(prefix string, keys, random, size int) {
	d.t.Helper()
	c := &harness.Client{Addr: d.cluster.Nodes[0].Client}
	defer c.Close()
	value := make([]byte, size)
	for i := range keys {
		rand.Read(value[:random])
		must(d.t, harness.Await(fullRecover, func(context.Context) error {
			_, _, err := c.Do("SET", fmt.Sprint(prefix, i), string(value))
			return err
		}))
	}
}

// leaveFree resizes the disk of each named host so that so many MiB are free. To a node this
// is like the files of another program, and it takes no memory.
func (d *autoDisks) leaveFree(names string, mib int64) {
	d.t.Helper()
	for _, name := range names {
		dir := d.cluster.Node(string(name)).Dir
		free, total, err := durable.Space(dir)
		must(d.t, err)
		must(d.t, syscall.Mount("full", dir, "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("size=", total-free+mib<<20)))
	}
}

// await waits for a status that passes a test, and logs the disks.
func (d *autoDisks) await(what string, test func(context.Context, api.Status) bool) (s api.Status) {
	d.t.Helper()
	var last api.Status
	err := harness.Await(restBound, func(ctx context.Context) (err error) {
		wait(ctx, time.Second)
		s, err = d.cluster.Nodes[0].Status(ctx)
		if err == nil {
			last = s
		}
		if err != nil || !test(ctx, s) {
			return fmt.Errorf("%s: plan %+v, problems %q, warnings %q, %v", what, last.Plan, last.Problems, last.Warnings, err)
		}
		return nil
	})
	for _, m := range last.Members {
		free, _, _ := durable.Space(d.cluster.Node(m.Node).Dir)
		what += fmt.Sprintf("; %s %v %d MiB", m.Node, m.Groups, free>>20)
	}
	d.note("%s", what)
	must(d.t, err)
	return s
}

// awaitEven waits until the plan is done and every running host has a part of the data.
func (d *autoDisks) awaitEven(what string) api.Status {
	d.t.Helper()
	return d.await(what, func(ctx context.Context, _ api.Status) bool {
		_, err := d.cluster.AtRest(ctx)
		return err == nil
	})
}

// awaitAtMost waits until the plan is done and a host is in at most so many groups.
func (d *autoDisks) awaitAtMost(what, name string, most int) api.Status {
	d.t.Helper()
	return d.await(what, func(_ context.Context, s api.Status) bool {
		groups, _ := heldBy(s, name)
		return len(s.Plan) == 0 && len(s.Groups) > 0 && groups <= most
	})
}

func heldBy(s api.Status, name string) (groups, shards int) {
	for _, g := range s.Groups {
		if slices.ContainsFunc(g.Servers, func(r api.Server) bool { return r.Node == name }) {
			groups++
			shards += g.Shards
		}
	}
	return groups, shards
}

func (d *autoDisks) expectCLI(status int, text string, args ...string) {
	d.t.Helper()
	out, errs, got := d.cluster.Nodes[0].CLI(restBound, args...)
	if got != status || !strings.Contains(out+errs, text) {
		d.t.Fatalf("%q: exit status %d\n%s%s", args, got, out, errs)
	}
}

func (d *autoDisks) expectNeverShort() {
	d.t.Helper()
	for _, n := range d.cluster.Nodes {
		if strings.Contains(n.LogTail(1<<20), "disk space is short") {
			d.t.Errorf("%s has logged a short disk", n.Name)
		}
	}
}

func (d *autoDisks) judge() {
	d.t.Helper()
	d.write("end", 100, 8)
	d.stop()
	j := d.load.Judge(d.t.Context(), history.Options{Dir: d.t.ArtifactDir()})
	faults := append(j.Faults, load.Filled(d.targets()[:1], 50)...)
	if len(faults) > 0 || j.Report.Verdict() != history.Legal {
		d.t.Errorf("the history is %v; %q", j.Report.Verdict(), faults)
	}
	d.expectCLI(0, "", "verify")
}

// Replicas leave a disk that fills up, and a repair avoids it.
func TestAutoDiskFills(t *testing.T) {
	d := newAutoDisks(t, 5, 5, 50)
	d.leaveFree("b", lowFree)
	d.awaitAtMost("b is low", "b", 2)
	d.leaveFree("b", 100)
	d.awaitAtMost("b is full", "b", 0)
	d.write("full", 100, 8)

	d.leaveFree("b", lowFree)
	must(t, d.cluster.Node("e").Kill())
	if groups, _ := heldBy(d.awaitAtMost("e is replaced", "e", 0), "b"); groups > 0 {
		t.Errorf("%d repairs went to the fullest host", groups)
	}
	d.expectCLI(0, "", "node", "remove", "e")

	// With two of four disks short, a step has no host and counts for the alert.
	d.leaveFree("bd", shortFree)
	d.await("no host has room", func(ctx context.Context, s api.Status) bool {
		leader := d.cluster.Node(s.Ctrler.Leader)
		if leader == nil {
			return false
		}
		m, _ := leader.Metrics(ctx)
		return m[`shardkv_plan_steps{state="running"}`] == 0 && m[`shardkv_plan_steps{state="waiting"}`] > 0 &&
			strings.Contains(fmt.Sprint(s.Plan), "of free disk")
	})
	d.expectCLI(1, "of free disk", "node", "drain", "c")

	d.leaveFree("bd", autoDiskSize)
	d.awaitEven("room again")
	d.judge()
}

// With about 1 GiB of each disk free, groups are split, a fourth host takes its share, a group is
// retired and a host is drained. No disk runs short meanwhile.
func TestAutoDisksMostlyFull(t *testing.T) {
	d := newAutoDisksOfSize(t, 1600, 4, 3, 400) // Disks that shrank later would split the group only after ten minutes.
	d.leaveFree("abc", autoDiskSize*3/10)
	d.await("split", func(_ context.Context, s api.Status) bool { return len(s.Groups) > 1 })

	must(t, d.cluster.Node("d").Start())
	d.leaveFree("d", autoDiskSize/2)
	s := d.awaitEven("d has joined")
	if _, shards := heldBy(s, "d"); shards < d.cluster.Shards/2 || len(s.Groups) > 5 {
		t.Errorf("d holds %d shards, and there are %d groups", shards, len(s.Groups))
	}
	d.expectCLI(0, "", "node", "drain", "c", "--wait")
	_, err := d.cluster.Node("c").ExitCode()
	must(t, err)
	d.awaitEven("c is drained")
	d.expectNeverShort()
	d.judge()
}

// mibForCopy returns the free space that a warning asks of further hosts; 0 if there is no such warning.
func mibForCopy(s api.Status) (mib int) {
	_, amount, _ := strings.Cut(fmt.Sprint(s.Warnings), " hosts with ")
	if _, err := fmt.Sscanf(amount, "%d MiB free each", &mib); err != nil {
		return 0
	}
	return mib
}

// A snapshot needs no room at its sender, and little more than its size at its receiver.
func TestAutoDiskShortSenders(t *testing.T) {
	const dataMiB = 250
	d := newAutoDisks(t, 4, 3, dataMiB)
	d.leaveFree("abc", shortFree)
	d.leaveFree("d", lowFree)
	// The planner measures sizes only every 15 s. Until it has seen the data, it thinks that d has room.
	d.await("the disks are short", func(_ context.Context, s api.Status) bool {
		return len(s.Plan) > 0 && mibForCopy(s) > lowFree
	})
	must(t, d.cluster.Node("d").Start())
	d.await("d has no room", func(_ context.Context, s api.Status) bool {
		return strings.Contains(fmt.Sprint(s.Plan), "d needs")
	})
	d.leaveFree("d", lowFree+dataMiB*5/4)
	d.await("d votes", func(_ context.Context, s api.Status) bool {
		return len(s.Groups) > 0 && slices.ContainsFunc(s.Groups[0].Servers, func(r api.Server) bool { return r.Node == "d" && r.Voter })
	})
	d.expectCLI(0, "", "rebalance", "pause")
	d.leaveFree("abcd", autoDiskSize)
	d.judge()
}

// awaitShare waits until the plan is done and a new host holds half of the shards or more. It fails
// only if the host gains none for restBound.
func (d *autoDisks) awaitShare(name string) {
	d.t.Helper()
	for held, done := 0, false; !done; {
		before := held
		s := d.await(name+" gains shards", func(_ context.Context, s api.Status) bool {
			_, held = heldBy(s, name)
			done = len(s.Plan) == 0 && held >= d.cluster.Shards/2
			return done || held > before
		})
		d.note("it holds %d; %d MiB and %d s are left", held, s.PlanBytesLeft>>20, s.PlanSecondsLeft)
	}
}

// The only group of three hosts is split onto a fourth with an equal disk, and none runs short.
func TestAutoDiskFourthHost(t *testing.T) {
	const free = 720
	d := newAutoDisks(t, 4, 3, 0)
	d.leaveFree("abc", 100*autoDiskSize) // The group must not be split while it is filled.
	d.write("bulk", *fourthHostMiB*16, 64<<10)
	d.awaitEven("filled")
	d.leaveFree("abc", free)
	d.leaveFree("d", int64(free+*fourthHostMiB))
	must(t, d.cluster.Node("d").Start())
	d.awaitShare("d")
	d.expectNeverShort()
	d.judge()
}

// Neither a snapshot nor a move needs room for the uncompressed data.
func TestAutoDiskCompressedCopies(t *testing.T) {
	const dataMiB, free = 600, 750
	d := newAutoDisks(t, 5, 3, 0)
	d.writePadded("bulk", 16*dataMiB, 4<<10, 64<<10)
	d.leaveFree("abde", free)
	must(t, d.cluster.Node("c").Kill())
	must(t, d.cluster.Node("d").Start())
	d.awaitAtMost("d has replaced c", "c", 0)
	d.expectCLI(0, "", "node", "remove", "c")
	must(t, d.cluster.Node("e").Start())
	d.awaitShare("e")
	d.expectNeverShort()
	d.judge()
}
