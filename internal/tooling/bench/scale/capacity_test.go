package main

import (
	"encoding/xml"
	"fmt"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/transport"
)

func TestBadPlansAreRefused(t *testing.T) {
	for _, args := range []string{"-hosts 2", "-hosts 3,", "-workloads del", "-clients all", "-quota 0.01", "-queues 0", "-runs 0", "-hosts 4 -plot a.svg", "get"} {
		if _, err := parsePlan(strings.Fields(args)); err == nil {
			t.Errorf("%q was accepted", args)
		}
	}
}

func TestCapacityIsRelativeToSentinelOnThreeHosts(t *testing.T) {
	p, err := parsePlan(strings.Fields("-hosts 6,3 -workloads bullmq,get -clients spread,sentinel"))
	if err != nil {
		t.Fatal(err)
	}
	cells := []cell{
		{hosts: 3, workload: "get", kind: sentinel, quota: 0.1, rate: 100, busiest: 1},
		{hosts: 6, workload: "get", kind: spread, quota: 0.1, rate: 300, busiest: 1},
		{hosts: 3, workload: "bullmq", kind: sentinel, rate: 100, busiest: 4},
		{hosts: 6, workload: "bullmq", kind: sentinel, rate: 50, busiest: 2},
	}
	got := ratioTable("capacity", p, cells, cell.capacity)
	for _, want := range []string{"| GET | spread |  | 3.00 |", "| BullMQ | sentinel | 1.00 | 2.00 |"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
	var svg struct {
		Lines []struct{} `xml:"g>polyline"`
	}
	if err := xml.Unmarshal([]byte(chart(p, cells)), &svg); err != nil || len(svg.Lines) != 6 {
		t.Errorf("%d lines in two panels and the legend, %v", len(svg.Lines), err)
	}
}

func TestRatiosAreTakenWithinARun(t *testing.T) {
	p, err := parsePlan(strings.Fields("-hosts 3,6 -workloads mset -runs 3"))
	if err != nil {
		t.Fatal(err)
	}
	var cells []cell
	for run, busiest := range [][2]float64{{8, 2}, {3, 3}, {9, 6}} {
		for i, hosts := range p.hosts {
			cells = append(cells, cell{run: run, hosts: hosts, workload: "mset", kind: spread, busiest: busiest[i]})
		}
	}
	got := ratioTable("capacity", p, cells, cell.capacity)
	if want := "| MSET of ten | spread | 1.00 | 1.50 (1.00–4.00) |"; !strings.Contains(got, want) {
		t.Errorf("want %q in\n%s", want, got)
	}
}

func TestRemoteReadsNameTheirKinds(t *testing.T) {
	for _, kind := range []transport.Kind{transport.KindRead, transport.KindReadReplica, transport.KindQuery} {
		if !slices.Contains(remoteReads, fmt.Sprintf(`shardkv_peer_calls_total{kind="%d"}`, kind)) {
			t.Errorf("kind %d is not counted", kind)
		}
	}
}
