package api

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/adminapi"
	"shardkv/node/access/acl"
)

// steered counts the orders that reach it.
type steered struct {
	Cluster
	orders int
}

func (*steered) HostNames() []string                            { return nil }
func (s *steered) CancelMoves(context.Context) (Changed, error) { s.orders++; return Changed{}, nil }
func (s *steered) Rebalance(context.Context, bool) error        { s.orders++; return nil }
func (s *steered) Drain(_ context.Context, r adminapi.DrainRequest) (adminapi.Drain, error) {
	s.orders++
	return adminapi.Drain{Node: r.Node}, nil
}

func TestPlacementRoutes(t *testing.T) {
	users := acl.NewTable([]acl.Account{
		{User: acl.User{Name: "app", Access: acl.Write}, Passwords: []acl.Hash{acl.Sum("p")}},
		{User: acl.User{Name: "ops", Access: acl.Admin, Keys: acl.KeysMatching("ops:*")}, Passwords: []acl.Hash{acl.Sum("p")}},
	})
	for _, c := range []struct {
		user, path, body string
		status           int
		answer           string
	}{
		{"ops", "migrations/cancel", "", 200, `{"config_num":0,"moves":[]}`},
		{"ops", "rebalance/pause", "", 200, `{"paused":true}`},
		{"ops", "rebalance/resume", "{}", 200, `{"paused":false}`},
		{"ops", "node/drain", `{"node":"d"}`, 200, `{"node":"d","left":false,"plan":[]}`},
		{"ops", "migrations/cancel", `{"dry_run":true}`, 400, "dry_run"},
		{"ops", "rebalance/pause", `{"for":"1h"}`, 400, "unknown field"},
		{"ops", "node/drain", `{}`, 400, "name of the node"},
		{"ops", "node/drain", `{"node":"` + strings.Repeat("d", 64) + `"}`, 400, "64 bytes"},
		{"app", "migrations/cancel", "", 403, "needs admin"},
		{"app", "rebalance/pause", "", 403, "needs admin"},
		{"app", "rebalance/resume", "", 403, "needs admin"},
		{"app", "node/drain", `{"node":"d"}`, 403, "needs admin"},
	} {
		var log strings.Builder
		cluster, w := &steered{}, httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodPost, "/v1/"+c.path, strings.NewReader(c.body))
		r.SetBasicAuth(c.user, "p")
		Handler(Options{Cluster: cluster, Users: users, Metrics: prometheus.NewRegistry(), Log: slog.New(slog.NewTextHandler(&log, nil))}).ServeHTTP(w, r)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.answer) || (cluster.orders == 1) != (c.status == 200) || !strings.Contains(log.String(), c.path) {
			t.Errorf("%+v: %d %s after %d orders, and the log has %q", c, w.Code, w.Body, cluster.orders, &log)
		}
	}
}

func TestZoneWarnings(t *testing.T) {
	// Each letter is the zone of a host: upper case for a voter, lower case for none, ? for a voter without a zone.
	for hosts, want := range map[string]string{
		"ABC":   "",
		"???":   "",
		"A??":   "",
		"ABCaa": "",
		"AABBC": "",
		"AAA":   "the loss of zone a would stop the ctrler and group 1: the hosts that are up span 1 zone; run hosts in 3",
		"AAB":   "the loss of zone a would stop the ctrler and group 1: the hosts that are up span 2 zones; run hosts in 3",
		"ABBc":  "the loss of zone b would stop the ctrler and group 1: move a replica to a host in another zone",
		"AABC":  "the loss of zone a would stop the ctrler and group 1: move a replica to a host in another zone",
	} {
		s := Status{Cluster: ClusterInfo{ID: "id", CtrlerReplicas: 3, GroupReplicas: 3}}
		var servers []Server
		for i, letter := range hosts {
			name, zone := string(rune('0'+i)), strings.Trim(strings.ToLower(string(letter)), "?")
			s.Members = append(s.Members, Member{Node: name, Alive: true, Zone: zone})
			servers = append(servers, Server{Node: name, Alive: true, Voter: letter < 'a'})
		}
		s.Ctrler = Ctrler{Leader: "0", Servers: servers}
		s.Groups = []Group{{GID: 1, InConfig: true, Formed: true, Leader: "0", Servers: servers}, {GID: 2, Formed: true, Leader: "0", Servers: servers}}
		if s.Diagnose(time.Now()); strings.Join(s.Warnings, "\n") != want || len(s.Problems) > 0 {
			t.Errorf("%s: warnings %q and problems %q, want only %q", hosts, s.Warnings, s.Problems, want)
		}
	}
}

func TestMachineWarnings(t *testing.T) {
	// Each letter is the machine of a host: upper case for a voter, lower case for none.
	for hosts, want := range map[string]string{
		"ABCab": "",
		"AAA":   "the loss of machine a would stop the ctrler: the hosts that are up span 1 machine; run hosts on 3",
		"ABBa":  "the loss of machine b would stop the ctrler: the hosts that are up span 2 machines; run hosts on 3",
		"ABBc":  "the loss of machine b would stop the ctrler: move a replica to a host on another machine",
	} {
		s := Status{Cluster: ClusterInfo{ID: "id", CtrlerReplicas: 3}, Ctrler: Ctrler{Leader: "0"}}
		for i, letter := range hosts {
			name := string(rune('0' + i))
			s.Members = append(s.Members, Member{Node: name, Alive: true, Machine: strings.ToLower(string(letter))})
			s.Ctrler.Servers = append(s.Ctrler.Servers, Server{Node: name, Alive: true, Voter: letter < 'a'})
		}
		if s.Diagnose(time.Now()); strings.Join(s.Warnings, "\n") != want {
			t.Errorf("%s: warnings %q, want %q", hosts, s.Warnings, want)
		}
	}
}
