package main

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSizes(t *testing.T) {
	if got, err := parseSizes("24,3,3"); err != nil || !slices.Equal(got, []int{3, 24}) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{"", "0", "4", "3,", "x", "300"} {
		if _, err := parseSizes(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestUsageBetweenSamples(t *testing.T) {
	const out = `0 0 127.0.0.1:1 127.0.0.1:2 users:(("shardkv",pid=7,fd=3)) cubic bytes_sent:100 bytes_acked:101 bytes_received:50
0 0 127.0.0.1:2 127.0.0.1:1 users:(("scale",pid=8,fd=3)) cubic bytes_sent:50
0 0 127.0.0.1:1 127.0.0.1:3 users:(("shardkv",pid=7,fd=4)) cubic bytes_received:10
`
	before := sample{time.Unix(0, 0), []float64{1}, []sockets{{{"127.0.0.1:1", "127.0.0.1:2"}: 40}}}
	after := sample{time.Unix(2, 0), []float64{2}, []sockets{parseSockets(out)[7]}}
	if cpu, bytes := after.since(before); cpu[0] != 0.5 || bytes[0] != 60 {
		t.Errorf("%v cores, %v bytes a second", cpu, bytes)
	}
}

func TestCostTable(t *testing.T) {
	for want, large := range map[string]result{
		"is met":        {nodes: 24, rate: 200, cpu: summary{120, 240}},
		"is missed":     {nodes: 24, rate: 200, cpu: summary{120, 280}},
		"is not judged": {nodes: 24, rate: 150, cpu: summary{100, 200}},
	} {
		results := []result{{nodes: 3, rate: 200, cpu: summary{100, 200}}, large}
		if got := table(results); !strings.Contains(got, want) || !strings.Contains(got, "all nodes, µs | 300 |") {
			t.Errorf("want %q and the CPU of three nodes in\n%s", want, got)
		}
	}
}
