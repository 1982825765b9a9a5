//go:build apps

package apps

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// casesAtOnce is how many cases each library runs at a time. They mostly wait.
const casesAtOnce = 24

// TestClientFiles runs clientRows with each library's defaults, and the rows that are about some options.
func TestClientFiles(t *testing.T) {
	runClientRows(t, func(library string, row clientRow) []string {
		if row.only == nil {
			return clientOptions[library][:1]
		}
		if options, ok := row.only[library]; ok {
			return []string{options}
		}
		return nil
	})
}

// TestClientFilesWithOptions runs clientRows with the other options for retries, timeouts and pipelining.
func TestClientFilesWithOptions(t *testing.T) {
	runClientRows(t, func(library string, row clientRow) []string {
		if row.only != nil {
			return nil
		}
		return clientOptions[library][1:]
	})
}

func runClientRows(t *testing.T, optionsOf func(library string, row clientRow) []string) {
	c, err := harness.New(t.TempDir(), harness.Settings{Shards: 256, CtrlerReplicas: 1, GroupReplicas: 1}, harness.Three(groups...)[0])
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	must(t, c.Start())
	goProgram := filepath.Join(t.TempDir(), "once_rows")
	if out, err := exec.Command("go", "build", "-C", "testdata/once_client", "-o", goProgram, "./once_rows").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	awaitHealthy(t, c)
	servers := map[string]string{"": c.Nodes[0].Client, "redis": startRedis(t)}

	var libraries sync.WaitGroup
	for name, args := range map[string][]string{"redis-py": {"python", "once_rows.py"}, "ioredis": {"node", "once_rows.js"}, "go-redis": {goProgram}} {
		l := &library{programs: map[string]*rowProgram{}, turns: make(chan struct{}, casesAtOnce)}
		for _, row := range clientRows {
			if l.programs[row.env] == nil && len(optionsOf(name, row)) > 0 {
				l.programs[row.env] = startRowProgram(t, row.env, args)
			}
		}
		libraries.Go(func() {
			var rows sync.WaitGroup
			for _, row := range clientRows {
				for _, options := range optionsOf(name, row) {
					rows.Go(func() {
						t.Run(name+"/"+options+"/"+row.name, func(t *testing.T) { l.runRow(t, servers[row.server], options, row) })
					})
				}
			}
			rows.Wait()
			l.checkIDs(t, name)
		})
	}
	libraries.Wait()
}

// library runs the cases of one client file.
type library struct {
	programs map[string]*rowProgram // by environment
	turns    chan struct{}
	cases    atomic.Int64
	ids      sync.Map
}

// checkIDs requires that ids are reused, since each can leave a record in every shard.
func (l *library) checkIDs(t *testing.T, name string) {
	const mostInFlight = 5 // in one case
	ids := 0
	for range l.ids.Range {
		ids++
	}
	t.Logf("%s: %d cases, %d ids", name, l.cases.Load(), ids)
	if most := mostInFlight * casesAtOnce; ids > most {
		t.Errorf("%s: want at most %d ids", name, most)
	}
}

func (l *library) runRow(t *testing.T, server, options string, row clientRow) {
	requests, first := l.runCase(t, server, options, row, -1, noMishap)
	if !row.sweep || t.Failed() {
		return
	}
	var cases sync.WaitGroup
	for step := first + 1; step < len(requests); step++ {
		faults := requests[step].mishaps()
		if slices.Contains(shortTimeouts, options) {
			faults = append(faults, stall)
		}
		for _, fault := range faults {
			cases.Go(func() { l.runCase(t, server, options, row, step, fault) })
		}
	}
	cases.Wait()
}

// runCase runs a row with one more mishap. It returns the requests, and the step of the row's own mishap or -1.
func (l *library) runCase(t *testing.T, server, options string, row clientRow, step int, fault mishap) ([]request, int) {
	l.turns <- struct{}{}
	defer func() { <-l.turns }()
	l.cases.Add(1)
	keys := rand.Text() + ":"
	direct := func(commands string) string { return sendDirectly(server, splitCommands(commands, keys)) }
	direct(row.before)

	var first, rivals atomic.Int64
	first.Store(-1)
	var rival sync.Mutex // It is held while the rival writes.
	meddle := func() {
		if row.way == "watch" {
			rival.Lock()
			defer rival.Unlock()
			direct("INCRBY @watched 100")
			rivals.Add(1)
		}
	}
	meddleAgain := sync.OnceFunc(meddle)
	choose := func(at int, r request) mishap {
		if r.name == "MULTI" && rivals.Load() > 0 {
			meddleAgain() // A client that has repeated only its read would miss this write.
		}
		switch {
		case r.name == row.at && first.CompareAndSwap(-1, int64(at)):
			return row.mishap
		case r.name == row.late:
			return lateReply
		case at == step && (fault == stall || slices.Contains(r.mishaps(), fault)):
			return fault
		}
		return noMishap
	}
	p := startFaultyProxy(t, server, choose, meddle)
	defer p.stop()
	got := l.programs[row.env].ask(rowOrder{Addr: p.addr, Options: options, Way: row.way, Watched: keys + "watched", Commands: splitCommands(row.commands, keys)})

	requests := p.seen()
	var names []string
	sent := 0
	for _, r := range requests {
		names = append(names, r.name)
		if r.name == row.once {
			sent++
		}
		if !strings.HasPrefix(r.id, keys) {
			l.ids.Store(r.id, true)
		}
	}
	failed := strings.Contains(got, "error: ")
	complain := func(format string, args ...any) {
		t.Errorf("%s, with %q at step %d of %v", fmt.Sprintf(format, args...), fault, step, names)
	}
	if !regexp.MustCompile("^(" + row.want + ")$").MatchString(got) {
		complain("got %q, want %q", got, row.want)
	}
	if stored := direct(row.after); stored != row.stored {
		complain("%s gives %s, want %s", row.after, stored, row.stored)
	}
	if sent > 1 || row.once != "" && sent == 0 && !failed {
		complain("%s was sent %d times", row.once, sent)
	}
	if row.at != "" && first.Load() < 0 {
		complain("%s was never sent", row.at)
	}
	rival.Lock()
	defer rival.Unlock()
	if row.way == "watch" && !failed {
		if stored, want := direct("GET @watched"), fmt.Sprint(1+100*rivals.Load()); stored != want {
			complain("the watched key is %s, want %s", stored, want)
		}
	}
	return requests, int(first.Load())
}

// splitCommands returns the words of each command, with keys in place of @.
func splitCommands(text, keys string) (commands [][]string) {
	for command := range strings.SplitSeq(strings.ReplaceAll(text, "@", keys), ";") {
		if command != "" {
			commands = append(commands, strings.Fields(command))
		}
	}
	return commands
}

func sendDirectly(addr string, commands [][]string) string {
	client := &harness.Client{Addr: addr}
	defer client.Close()
	var replies []string
	for _, command := range commands {
		reply, _, err := client.Retry(bound, command...)
		if err != nil {
			reply = err
		}
		replies = append(replies, fmt.Sprint(reply))
	}
	return strings.Join(replies, "; ")
}

// rowOrder is a line of input for a once_rows program. That answers with a line: the number, a space and the replies.
type rowOrder struct {
	Number   int64      `json:"number"`
	Addr     string     `json:"addr"`
	Options  string     `json:"options"`
	Way      string     `json:"way"`
	Watched  string     `json:"watched"`
	Commands [][]string `json:"commands"`
}

// rowProgram carries out many orders at a time, each with a new client.
type rowProgram struct {
	input   io.Writer
	orders  atomic.Int64
	answers sync.Map // a channel for each number
	ended   chan struct{}
}

func startRowProgram(t *testing.T, env string, args []string) *rowProgram {
	cmd := command(t, "", args)
	cmd.Env = append(cmd.Env, "LIMIT_MS=60000", "ONCE_OFF=")
	cmd.Env = append(cmd.Env, strings.Fields(env)...)
	cmd.Stderr = t.Output()
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	p := &rowProgram{input: input, ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			number, replies, _ := strings.Cut(lines.Text(), " ")
			if answer, ok := p.answers.LoadAndDelete(number); ok {
				answer.(chan string) <- replies
			}
		}
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // It may have ended.
		_ = cmd.Wait()         // It was killed.
	})
	return p
}

func (p *rowProgram) ask(order rowOrder) string {
	order.Number = p.orders.Add(1)
	answer := make(chan string, 1)
	p.answers.Store(strconv.FormatInt(order.Number, 10), answer)
	_ = json.NewEncoder(p.input).Encode(order) // If that fails, the program has ended.
	select {
	case replies := <-answer:
		return replies
	case <-p.ended:
		return "the end of the program"
	case <-time.After(bound):
		return "no answer"
	}
}
