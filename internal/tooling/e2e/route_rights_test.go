//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// exposure is what a route can tell or do.
type exposure int

const (
	public            exposure = iota // it needs no login, and names no key
	clusterState                      // it needs a login, and names no key that is not torn
	allNames                          // as SCAN in every database
	namesInDB                         // as SELECT and SCAN
	value                             // as SELECT and GETRANGE
	othersCommands                    // as SLOWLOG GET
	othersConnections                 // as CLIENT LIST
	clusterChange                     // it needs an admin of the files
	allData                           // it needs such an admin who reaches every key
)

// routeExposures has a row for every route.
var routeExposures = map[string]exposure{
	"/healthz": public, "/readyz": public, "/metrics": public,

	"/v1/status": clusterState, "/v1/members": clusterState, "/v1/groups": clusterState, "/v1/migrations": clusterState,
	"/v1/config": clusterState, "/v1/shards": clusterState, "/v1/locate?key=k": clusterState, "/v1/verify": clusterState,
	"/v1/node": clusterState, "/v1/upgrade": clusterState, "/v1/caches": clusterState, "/v1/feeds": clusterState,

	"/v1/hotkeys": allNames, "/v1/traffic": allNames, "/v1/overview": allNames, "/v1/space": allNames,
	"/v1/space?db=DB": namesInDB, "/v1/keys?pattern=*&db=DB": namesInDB, "/v1/inspect?key=KEY&db=DB": value,

	"/v1/slowlog": othersCommands, "/v1/events": othersCommands, "/v1/timeline": othersCommands, "/v1/clients": othersConnections,

	"/v1/node/leave": clusterChange, "/v1/node/drain": clusterChange, "/v1/node/remove": clusterChange, "/v1/node/ok-to-stop": clusterChange,
	"/v1/rebalance/pause": clusterChange, "/v1/rebalance/resume": clusterChange, "/v1/migrations/cancel": clusterChange,
	"/v1/groups/join": clusterChange, "/v1/groups/leave": clusterChange, "/v1/groups/move": clusterChange,
	"/v1/groups/recover": clusterChange, "/v1/groups/abandon": clusterChange, "/v1/ctrler/recover": clusterChange,
	"/v1/upgrade/finalize": clusterChange, "/v1/caches/set": clusterChange, "/v1/caches/resize": clusterChange, "/v1/caches/unset": clusterChange,

	"/v1/backup/cut": allData, "/v1/backup/renew": allData, "/v1/backup/release": allData, "/v1/backup/page": allData,
	"/v1/restore/marker": allData, "/v1/restore/load": allData, "/v1/restore/keys": allData,
	"/v1/restore/functions": allData, "/v1/restore/settings": allData, "/v1/standby/role": allData, "/v1/standby/apply": allData,
	"/v1/feeds/create": allData, "/v1/feeds/drop": allData,
}

// A ServeMux cannot list its routes, so this looks for paths in the product's source.
func TestEveryRouteHasARow(t *testing.T) {
	rows := map[string]bool{}
	for target := range routeExposures {
		path, _, _ := strings.Cut(target, "?")
		rows[path] = true
	}
	literal := regexp.MustCompile(`"(/v\d+/[^"?]*[^"?/])"|Handle(?:Func)?\("(/\w+)"`)
	found := map[string]bool{}
	for _, folders := range []string{"node", "node/api", "internal/*", "ctrler/planner/*"} {
		files, err := filepath.Glob(filepath.Join("../../..", folders, "*.go"))
		must(t, err)
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			source, err := os.ReadFile(file)
			must(t, err)
			for _, match := range literal.FindAllStringSubmatch(string(source), -1) {
				path := match[1] + match[2]
				found[path] = true
				if !rows[path] {
					t.Errorf("%s has the route %s: give it a row in routeExposures", file, path)
				}
			}
		}
	}
	for path := range rows {
		if !found[path] {
			t.Errorf("the route %s was not found in the source", path)
		}
	}
}

// routeUser is in the files if it has an access, and else stored.
type routeUser struct {
	name, access, rules string
}

var routeUsers = []routeUser{
	{"root", "admin", ""},
	{"admin-no-select", "admin", `deny = ["select"]`},
	{"admin-some-keys", "admin", `keys = ["app:*"]`},
	{"admin-no-lists", "admin", `deny = ["scan", "slowlog", "client|list"]`},
	{"reader", "read", ""},
	{"writer-no-select", "write", `deny = ["select"]`},
	{"only-5", "", "~* +@all -select +select|5"},
	{"only-16", "", "~* +@read +select|16"},
	{"no-connection", "", "~* +@all -@connection"},
	{"some-keys", "", "%R~app:* %W~other:* +@all -@dangerous"},
	{"no-strings", "", "~* +@all -@string"},
	{"nothing", "", "~* -@all"},
}

// routeKeys has a key for each of some databases.
var routeKeys = map[string]string{"0": "app:zero", "5": "other:five", "6": "app:six", "16": "other:sixteen"}

const routePassword = "password-of-all"

// Each route must show a user what the Redis port does, neither more nor less. The node that is
// asked has no replica.
func TestRoutesFollowTheRedisPort(t *testing.T) {
	t.Parallel()
	var file string
	for _, u := range routeUsers {
		if u.access != "" {
			file += fmt.Sprintf("[[users]]\nname = %q\npasswords = [%q]\naccess = %q\n%s\n", u.name, routePassword, u.access, u.rules)
		}
	}
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1, Password: routePassword},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Extra: file}, harness.Spec{Name: "gateway", Extra: file})
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	n := c.Nodes[1]
	admin := openSession(t, c.Nodes[0]).want("AUTH "+routePassword, "+OK").want("CONFIG SET slowlog-log-slower-than 0", "+OK").want("FLUSHALL", "+OK")
	for _, u := range routeUsers {
		if u.access == "" {
			admin.want("ACL SETUSER "+u.name+" on >"+routePassword+" "+u.rules, "+OK")
		}
	}
	for db, key := range routeKeys {
		admin.want("SELECT "+db, "+OK").want("SET "+key+" content", "+OK")
	}
	keepKeysHot(t, c.Nodes[0])

	for target, e := range routeExposures {
		if status, body := (routeUser{}).get(t, n, target); (status == http.StatusUnauthorized) != (e != public) {
			t.Errorf("%s without a login: %d %.200s", target, status, body)
		}
	}
	for _, u := range routeUsers {
		t.Run(u.name, func(t *testing.T) {
			for target, e := range routeExposures {
				u.check(t, n, target, e)
			}
		})
	}
}

func keepKeysHot(t *testing.T, n *harness.Node) {
	var reader sync.WaitGroup
	t.Cleanup(reader.Wait)
	reader.Go(func() {
		conn := &harness.Client{Addr: n.Client}
		defer conn.Close()
		conn.Do("AUTH", routePassword)
		for t.Context().Err() == nil {
			for db, key := range routeKeys {
				conn.Do("SELECT", db)
				conn.Do("GET", key)
			}
		}
	})
}

// get never changes anything: a route for POST answers 405, once it has admitted the user.
func (u routeUser) get(t *testing.T, n *harness.Node, target string) (status int, body string) {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.HTTP+target, nil)
	must(t, err)
	if u.name != "" {
		request.SetBasicAuth(u.name, routePassword)
	}
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(t, err)
	return response.StatusCode, string(text)
}

// redis returns the reply to a command in a database, or "" if the user is denied either.
func (u routeUser) redis(t *testing.T, n *harness.Node, db, command string) (text string) {
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for _, line := range []string{"AUTH " + u.name + " " + routePassword, "SELECT " + db, command} {
		if line == "SELECT 0" {
			continue
		}
		reply, _, err := conn.Do(strings.Fields(line)...)
		if err != nil && strings.Contains(err.Error(), "NOPERM") {
			return ""
		}
		must(t, err)
		text = fmt.Sprint(reply)
	}
	return text
}

func (u routeUser) check(t *testing.T, n *harness.Node, target string, e exposure) {
	const otherUser = `"user":"default"`
	switch e {
	case public, clusterState:
		status, body := u.get(t, n, target)
		for _, key := range routeKeys {
			if status != http.StatusOK || strings.Contains(body, key) {
				t.Errorf("%s fails or names %s: %d %.300s", target, key, status, body)
			}
		}
	case allNames, namesInDB, value:
		for db, key := range routeKeys {
			command, text := "SCAN 0 COUNT 1000", key
			if e == value {
				command, text = "GETRANGE "+key+" 0 -1", "content"
			}
			reply := u.redis(t, n, db, command)
			filled := strings.NewReplacer("DB", db, "KEY", key).Replace(target)
			status := u.wantShown(t, n, filled, text, strings.Contains(reply, text))
			if e != allNames && (status == http.StatusForbidden) != (reply == "") {
				t.Errorf("%s: status %d, and the Redis port answers %q", filled, status, reply)
			}
			if e != allNames && db != "0" && u.redis(t, n, "0", "SELECT "+db) == "" {
				u.wantShown(t, n, filled, "for database "+db, true)
			}
		}
	case othersCommands:
		u.wantShown(t, n, target, otherUser, u.redis(t, n, "0", "SLOWLOG GET") != "")
	case othersConnections:
		u.wantShown(t, n, target, otherUser, u.redis(t, n, "0", "CLIENT LIST") != "")
	case clusterChange, allData:
		want := http.StatusForbidden
		if u.access == "admin" && (e == clusterChange || u.redis(t, n, "5", "GET "+routeKeys["5"]) != "") {
			want = http.StatusMethodNotAllowed
		}
		if status, body := u.get(t, n, target); status != want {
			t.Errorf("%s: %d %s, want %d", target, status, body, want)
		}
	}
}

// wantShown waits for a text that must be shown, since hot keys are sampled. Any other must be absent at once.
func (u routeUser) wantShown(t *testing.T, n *harness.Node, target, text string, want bool) (status int) {
	var body string
	must(t, harness.Await(leaderBound, func(context.Context) error {
		status, body = u.get(t, n, target)
		if want && !strings.Contains(body, text) || status != http.StatusOK && status != http.StatusForbidden {
			return fmt.Errorf("%s does not show %s: %d %.300s", target, text, status, body)
		}
		return nil
	}))
	if !want && strings.Contains(body, text) {
		t.Errorf("%s shows %s, and the Redis port does not", target, text)
	}
	return status
}
