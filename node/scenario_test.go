package node

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/shard"
)

// TestScenarios runs the files in testdata/scenarios, whose README has the language.
func TestScenarios(t *testing.T) {
	// Requests that are ready together share a call. With a second thread, the call leaves before
	// all of them are ready, so the counts would depend on the host and on what else it runs.
	threads := runtime.GOMAXPROCS(1)
	defer runtime.GOMAXPROCS(threads)

	files, _ := filepath.Glob("testdata/scenarios/*.txt")
	if len(files) == 0 {
		t.Fatal("no scenarios")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				s := scenario{t: t, scripts: map[string]string{}, running: map[string]*workload{}, measured: map[string]costs{}}
				for _, d := range readDirectives(t, file) {
					if d.verb == "long" && !heavyLoads() {
						break
					}
					s.do(d)
				}
			})
		})
	}
}

// directive is a line of a scenario, with the indented lines below it.
type directive struct {
	position string
	verb     string
	names    []string
	options  map[string]float64
	body     string
}

func readDirectives(t *testing.T, file string) (list []directive) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(string(text), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || line[0] == '#' {
			continue
		}
		if line[0] == ' ' {
			list[len(list)-1].body += line + "\n"
			continue
		}
		d := directive{position: fmt.Sprintf("%s:%d", filepath.Base(file), i+1), verb: words[0], options: map[string]float64{}}
		for _, word := range words[1:] {
			name, value, isOption := strings.Cut(word, "=")
			if !isOption {
				d.names = append(d.names, name)
				continue
			}
			d.options[name], err = strconv.ParseFloat(value, 64)
			if err != nil {
				t.Fatalf("%s: %v", d.position, err)
			}
		}
		list = append(list, d)
	}
	return list
}

// take removes an option, so that a misspelled one is left over.
func (d directive) take(name string, otherwise int) int {
	value, found := d.options[name]
	if !found {
		return otherwise
	}
	delete(d.options, name)
	return int(value)
}

func (d directive) takeTime(name string) time.Duration {
	return time.Duration(d.take(name, 0)) * time.Millisecond
}

// costs has the entries, calls, lost attempts and ms of one operation.
type costs map[string]float64

type scenario struct {
	t        *testing.T
	cluster  *virtualCluster
	scripts  map[string]string
	running  map[string]*workload
	measured map[string]costs
}

func (s *scenario) do(d directive) {
	switch d.verb {
	case "long":
	case "cluster":
		s.cluster = newVirtualCluster(s.t, d.take("nodes", 4), d.take("groups", 4), d.take("replicas", 3))
	case "script":
		s.scripts[d.names[0]] = d.body
	case "once":
		if err := s.cluster.connect(0, 0).run(d.body, 0, s.scripts); err != nil {
			s.t.Errorf("%s: %v", d.position, err)
		}
	case "start":
		s.start(d)
	case "stop":
		for _, name := range d.names {
			s.running[name].stop()
		}
	case "fault":
		s.cluster.fault(d.names[0], shard.GID(d.take("group", 1)))
	case "moves":
		s.cluster.keepMoving(d.take("backlog", 20))
	case "wait":
		<-time.After(d.takeTime("ms"))
	case "measure":
		s.measure(d)
	case "equivalent":
		s.compare(d)
	case "blocked":
		s.countBlocked(d)
	default:
		s.t.Fatalf("%s: unknown directive %q", d.position, d.verb)
	}
	if len(d.options) > 0 {
		s.t.Fatalf("%s: unknown options %v", d.position, d.options)
	}
}

func (s *scenario) start(d directive) {
	w := &workload{operation: d.body, scripts: s.scripts, clients: d.take("clients", 32), pause: d.takeTime("pause")}
	only := d.take("node", 0)
	for i := range s.cluster.nodes {
		if only == 0 || only == i+1 {
			w.nodes = append(w.nodes, i)
		}
	}
	s.running[d.names[0]] = s.cluster.start(w)
}

func (s *scenario) measure(d directive) {
	name := d.names[0]
	w := s.running[name]
	wanted := int64(d.take("operations", 400))
	before := s.cluster.counters()
	start := time.Now()
	first := w.done.Load()
	for w.done.Load()-first < wanted && w.failed.Load() == 0 {
		<-time.After(time.Millisecond)
	}
	if w.failed.Load() > 0 {
		s.t.Fatalf("%s: %v", d.position, *w.lastError.Load())
	}
	operations := float64(w.done.Load() - first)
	elapsed := time.Since(start)
	after := s.cluster.counters()
	each := func(counter string) float64 { return (after[counter] - before[counter]) / operations }
	used := costs{
		"entries": each("raft_commit_seconds"),
		"calls":   each("peer_calls_total"),
		"lost":    each("transaction_attempts_total/conflict") + each("transaction_attempts_total/busy") + each("transaction_attempts_total/failed"),
		"ms":      float64(elapsed.Milliseconds()) * float64(w.clients) / operations,
	}
	s.measured[name] = used
	s.t.Logf("%s: %s entries=%.2f calls=%.2f lost=%.2f ms=%.1f", d.position, name, used["entries"], used["calls"], used["lost"], used["ms"])
	for cost, value := range used {
		limit, limited := d.options[cost]
		if limited && value > limit {
			s.t.Errorf("%s: over the limit: %s=%.2f, want at most %v", d.position, cost, value, limit)
		}
		delete(d.options, cost)
	}
}

func (s *scenario) compare(d directive) {
	const maxRatio = 1.5
	for _, cost := range []string{"entries", "calls", "ms"} {
		var values []float64
		for _, name := range d.names {
			values = append(values, s.measured[name][cost])
		}
		if slices.Max(values) > maxRatio*slices.Min(values) {
			s.t.Errorf("%s: over the limit: the %s of %v are %.2f", d.position, cost, d.names, values)
		}
	}
}

func (s *scenario) countBlocked(d directive) {
	var blocked atomic.Int64
	for i := range d.take("clients", 1) {
		blocked.Add(1)
		client := s.cluster.connect(0, 0)
		go func() {
			if client.run(d.body, i, s.scripts) == nil {
				blocked.Add(-1)
			}
		}()
	}
	<-time.After(50 * time.Millisecond)
	s.t.Logf("%s: %d clients are blocked", d.position, blocked.Load())
	if most := d.take("most", 0); blocked.Load() > int64(most) {
		s.t.Errorf("%s: over the limit of %d", d.position, most)
	}
}
