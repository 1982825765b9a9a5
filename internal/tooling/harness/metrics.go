package harness

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// Metric returns the value of a series of the node's metrics, as in
// name{label="value"}, or for a bare name the sum of all its series. One that
// the node does not show is an error.
func (n *Node) Metric(ctx context.Context, series string) (float64, error) {
	all, err := n.Metrics(ctx)
	if err != nil {
		return 0, err
	}
	v, shown := all[series]
	if !shown {
		return 0, fmt.Errorf("%s shows no %s", n.Name, series)
	}
	return v, nil
}

// Metrics returns all that Metric knows, by series and by bare name.
func (n *Node) Metrics(ctx context.Context) (map[string]float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := httpClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	all := map[string]float64{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		line := lines.Text()
		at := strings.LastIndexByte(line, ' ') // labels may hold spaces, the value does not
		if at < 0 || line[0] == '#' {
			continue
		}
		series := line[:at]
		v, err := strconv.ParseFloat(line[at+1:], 64)
		if err != nil {
			return nil, fmt.Errorf("metric %q: %w", line, err)
		}
		name, _, labelled := strings.Cut(series, "{")
		if all[name] += v; labelled {
			all[series] = v
		}
	}
	return all, lines.Err()
}

// LogEntries returns how many entries all groups have applied. It reads every node's
// metrics, since followers lag and status may repeat a recent report.
func (c *Cluster) LogEntries(ctx context.Context) (uint64, error) {
	newest := map[int]uint64{}
	for _, n := range c.Nodes {
		all, err := n.Metrics(ctx)
		if err != nil {
			return 0, err
		}
		for _, gid := range n.heldGroups() {
			series := fmt.Sprintf(`shardkv_raft_applied_index{group="%d"}`, gid)
			applied, shown := all[series]
			if !shown {
				return 0, fmt.Errorf("%s shows no %s", n.Name, series)
			}
			newest[gid] = max(newest[gid], uint64(applied))
		}
	}
	var sum uint64
	for _, applied := range newest {
		sum += applied
	}
	return sum, nil
}

// heldGroups returns the groups in the node's file, or with automatic roles those on its disk.
func (n *Node) heldGroups() (gids []int) {
	if !n.Auto {
		return n.Groups
	}
	for _, dir := range n.ReplicaDirs() {
		if gid, err := strconv.Atoi(strings.TrimPrefix(dir, "groups/")); err == nil {
			gids = append(gids, gid)
		}
	}
	return gids
}
