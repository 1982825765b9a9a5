//go:build e2e

package e2e

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/transport"
	"shardkv/node/api"
)

// lateRequest is a request that changes state. Its fields are scripts; see lateWorld.run.
type lateRequest struct {
	covers  string         // commands and routes
	kind    transport.Kind // of the call that is held back
	text    string         // that this call contains
	before  string
	request string
	undo    string        // if empty, nothing can undo the request, so it is not repeated either
	observe string        // its output must not change when the call arrives
	beside  string        // another client keeps sending it
	timeout time.Duration // that the node gives a command line, if it is longer than lateTimeout
}

var (
	dataCall = transport.KindExecute
	loadLate = "FUNCTION LOAD REPLACE #!lua·name=late\nredis.register_function('late',function()end)"
)

// lateData runs on two groups, with the keys k1 and k2 in different ones.
var lateData = []lateRequest{
	{kind: dataCall, request: "SET k1 late", undo: "DEL k1", observe: "GET k1"},
	{kind: dataCall, request: "DEL k1", undo: "SET k1 kept", observe: "GET k1"},
	// The group with the longer value gets the Commit, and the other the Prepare.
	{kind: dataCall, text: "late", request: "MSET k1 late k2 2", undo: "DEL k1 k2", observe: "MGET k1 k2"},
	{kind: dataCall, text: "late", request: "MSET k1 late k2 much-longer", undo: "DEL k1 k2", observe: "MGET k1 k2"},
	{kind: dataCall, request: "MULTI; INCR k1; INCR k1; EXEC", undo: "DEL k1", observe: "GET k1"},
	{kind: transport.KindForward, request: "EVAL redis.call('incr',KEYS[1]) 1 k1", undo: "DEL k1", observe: "GET k1"},
	{kind: transport.KindForward, request: "EVAL redis.call('incr','k2') 1 k1", undo: "DEL k2", observe: "GET k2"},
	{covers: "flushdb", kind: dataCall, request: "FLUSHDB", undo: "MSET k1 1 k2 2", observe: "MGET k1 k2"},
	{covers: "flushall", kind: dataCall, request: "FLUSHALL", undo: "MSET k1 1 k2 2", observe: "MGET k1 k2", beside: "SELECT 5; FLUSHDB"},
	{covers: "function|load", kind: dataCall, request: loadLate, undo: "FUNCTION FLUSH", observe: "FUNCTION LIST"},
	{covers: "function|delete", kind: dataCall, before: loadLate, request: "FUNCTION DELETE late", undo: loadLate, observe: "FUNCTION LIST"},
	{covers: "function|flush", kind: dataCall, request: "FUNCTION FLUSH", undo: loadLate, observe: "FUNCTION LIST"},
	{covers: "function|restore", kind: dataCall, before: "$ backup create DIR; FUNCTION DUMP; FUNCTION FLUSH",
		request: "FUNCTION RESTORE DUMPED", undo: "FUNCTION FLUSH", observe: "FUNCTION LIST"},
	{covers: "/v1/restore/functions", kind: dataCall, request: "$ backup restore DIR --functions", undo: "FUNCTION FLUSH", observe: "FUNCTION LIST"},
	{covers: "/v1/restore/keys", kind: dataCall, timeout: 5 * time.Second, before: "FLUSHALL", request: "$ backup restore DIR --match k1", undo: "DEL k1", observe: "GET k1"},
	{covers: "/v1/restore/marker", kind: dataCall, request: "$ backup restore DIR", undo: "FLUSHALL; FUNCTION FLUSH", observe: "KEYS *"},
	{covers: "/v1/restore/load", kind: dataCall, text: "k1", request: "$ backup restore DIR", undo: "FLUSHALL", observe: "KEYS *"},
}

// lateSettings runs on the same kind of cluster.
var lateSettings = []lateRequest{
	{covers: "acl|setuser", kind: transport.KindUsers, text: "late", request: "ACL SETUSER late on >pw ~* +@all", undo: "ACL DELUSER late", observe: "ACL USERS"},
	{covers: "acl|deluser", kind: transport.KindUsers, text: "late", before: "ACL SETUSER late", request: "ACL DELUSER late", undo: "ACL SETUSER late", observe: "ACL USERS"},
	{covers: "config|set", kind: transport.KindConfigure, request: "CONFIG SET notify-keyspace-events KEA", undo: "CONFIG SET notify-keyspace-events Ex", observe: "CONFIG GET notify-keyspace-events"},
	// The text is the encoded size of 1 MiB, which the call that only reads lacks.
	{covers: "/v1/caches/set", kind: transport.KindEditCaches, text: "\x80\x80\x40", timeout: api.ChangeBudget, request: "$ cache set 1 --size 1MiB", undo: "$ cache unset 1", observe: "$ cache list"},
	{covers: "/v1/caches/resize", kind: transport.KindEditCaches, text: "\x80\x80\x40", timeout: api.ChangeBudget, before: "$ cache set 1 --size 2MiB",
		request: "$ cache resize 1 --size 1MiB", undo: "$ cache resize 1 --size 3MiB", observe: "$ cache list"},
	{covers: "/v1/caches/unset", kind: transport.KindEditCaches, text: "\x80\x80\x40", timeout: api.ChangeBudget, before: "$ cache set 1 --size 1MiB; $ cache set 2 --size 1MiB",
		request: "$ cache unset 1", undo: "$ cache set 1 --size 2MiB", observe: "$ cache list"},
	// The text is the key of a feed in the list, which the call that only reads lacks.
	{covers: "/v1/feeds/create", kind: transport.KindEditFeeds, text: "late-feed", timeout: api.ChangeBudget, before: "$ feed create late-feed --match x --size 2MiB",
		request: "$ feed create late-feed --match x --size 1MiB", undo: "$ feed create late-feed --match x --size 3MiB", observe: "$ feed list"},
	{covers: "/v1/feeds/drop", kind: transport.KindEditFeeds, text: "late-feed", timeout: api.ChangeBudget, before: "$ feed create late-feed --match x; $ feed create other --match x",
		request: "$ feed drop other", undo: "$ feed create other --match x --size 2MiB", observe: "$ feed list"},
	{kind: transport.KindScriptLoad, request: "SCRIPT LOAD return·1", undo: "SCRIPT FLUSH", observe: "SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db"},
	{kind: transport.KindScriptFlush, request: "SCRIPT FLUSH", undo: "SCRIPT LOAD return·1", observe: "SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db"},
	{covers: "client|kill", kind: transport.KindClients, request: "CLIENT KILL TYPE normal"},
	{covers: "client|unblock", kind: transport.KindClients, request: "CLIENT UNBLOCK 1"},
	{covers: "acl|log", kind: transport.KindDenials, request: "ACL LOG RESET"},
	{covers: "/v1/groups/leave", kind: transport.KindChange, request: "$ group leave 2 --wait", undo: "$ group join 2 --wait", observe: "$ config"},
	{covers: "/v1/groups/join", kind: transport.KindChange, before: "$ group leave 2 --wait", request: "$ group join 2 --wait", undo: "$ group leave 2 --wait", observe: "$ config"},
	{covers: "/v1/groups/move", kind: transport.KindChange, before: "$ group join 2 --wait", request: "$ group move 0 2 --wait", undo: "$ group move 0 1 --wait", observe: "$ config"},
	{covers: "/v1/migrations/cancel", kind: transport.KindChange, request: "$ migrations cancel", observe: "$ config"},
	{covers: "/v1/backup/cut", kind: transport.KindBackup, request: "$ backup create DIR"},
	{covers: "/v1/groups/abandon", kind: transport.KindAbandon, text: "\x02\x00", before: "stop b", request: "$ group abandon 2 --accept-data-loss"},
}

// latePlans runs on two hosts with automatic roles.
var latePlans = []lateRequest{
	{covers: "/v1/rebalance/pause", kind: transport.KindPlannerOrder, request: "$ rebalance pause", undo: "$ rebalance resume", observe: "paused"},
	{covers: "/v1/node/drain", kind: transport.KindPlannerOrder, text: `"DryRun":false`, request: "$ node drain b"},
	{covers: "/v1/rebalance/resume", kind: transport.KindPlannerOrder, request: "$ rebalance resume", undo: "$ rebalance pause", observe: "paused"},
}

// lateLosses and lateLeaves run on three voters.
var lateLosses = []lateRequest{
	{covers: "/v1/node/remove", kind: transport.KindRemoveNodes, before: "stop c", request: "$ node remove c"},
	{covers: "/v1/groups/recover", kind: transport.KindRecover, text: "true", before: "stop b", request: "$ group recover 1 --from a --accept-data-loss"},
	{covers: "/v1/ctrler/recover", kind: transport.KindRecover, text: "true", request: "$ ctrler recover --from a --lost 1 --accept-data-loss"},
}

var lateLeaves = []lateRequest{{covers: "/v1/node/leave", kind: transport.KindRemove, request: "$ node leave"}}

// harmlessWhenLate lists the calls, commands and routes that need no row, by the reason.
var harmlessWhenLate = map[string]string{
	"it only reads": `KindReport KindShards KindWalk KindTerms KindConfigs KindNewest KindRegistry KindAssent KindProgress KindHashes
		KindVitals KindHashSpan KindLatencies KindPoint KindReadReplica KindRead KindWriteTotals KindProbe KindSizes KindHasPassword KindKeyspace
		KindSurvey KindRepairs KindBackupPage KindTraffic KindPointFor KindScriptFetch KindScriptFind KindChannels KindAnnounce KindWalkDB
		KindWalkShards KindWalkPattern KindRelay KindSpace KindSlowlog KindBusyClients KindTrafficHour KindWarnings KindTornKeys KindClock KindUsage
		KindBackupsKnown KindSyncTime KindPlannerInput KindMembership KindStoredBytes KindChanges KindCommitSets KindExpectedNodes KindWentOn
		KindUsersCopy KindReadPermits KindProcess KindClusterKeys
		acl|dryrun acl|getuser acl|list acl|users client|list config|get module|list latency|histogram latency|history latency|latest
		slowlog|get slowlog|len /v1/backup/page`,
	"it stays at its node":                                   "acl|save client|no-evict config|resetstat latency|reset slowlog|reset",
	"it concerns one pin or lease, which ends by itself":     "KindPin KindPages KindQuery KindLease KindRevoke KindMonitor monitor /v1/backup/renew /v1/backup/release",
	"it names the config, round or log index that it is for": "KindChunks KindDrop KindRepair KindPromise KindCondemn",
	"it is a hint, or news that the receiver puts in order": `KindHint KindSignOff KindWaitUpdate KindWaitNotify KindWaitYield KindPublish KindPublishPart KindGapNotice
		KindEvents KindSentinel KindMapReaders KindCacheUse KindCacheReads KindCacheClaims KindCacheAccesses KindCacheRecency KindFeedReports KindBackupHistory KindConfigured KindUsersChanged`,
	"it names the permits that it replaces, and at worst gives one that expires":         "KindStorePermits /v1/node/ok-to-stop",
	"it names the term of each shard":                                                    "/v1/standby/role /v1/standby/apply",
	"the node that is asked does it, and nothing undoes it":                              "/v1/upgrade/finalize",
	"it makes the calls of acl|setuser, config|set, /v1/caches/set and /v1/feeds/create": "/v1/restore/settings",
}

// wantRowForEveryRequest looks at the calls between nodes, the routes that refuse GET, and the
// commands for admins and writes without keys. The commands on data all take the ways of lateData.
func wantRowForEveryRequest(t *testing.T) {
	var known []string
	for _, names := range harmlessWhenLate {
		known = append(known, strings.Fields(names)...)
	}
	for _, r := range slices.Concat(lateData, lateSettings, latePlans, lateLosses, lateLeaves) {
		known = append(known, r.covers, fmt.Sprint(r.kind))
	}
	found := 0
	want := func(names ...string) {
		found++
		if !slices.ContainsFunc(names, func(name string) bool { return slices.Contains(known, name) }) {
			t.Errorf("what if %s arrives late? Give it a row, or a reason in harmlessWhenLate", names[0])
			known = append(known, names[0])
		}
	}

	n := emptyNode(t, 1, 1)
	kinds := regexp.MustCompile(`(Kind\w+) += declare\((\d+)`)
	routes := regexp.MustCompile(`"(/v1/[\w/{}-]+)"`)
	must(t, filepath.WalkDir("../../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if strings.Contains(path, "internal/transport/") {
			for _, m := range kinds.FindAllStringSubmatch(string(source), -1) {
				want(m[1], m[2])
			}
		}
		for _, m := range routes.FindAllStringSubmatch(string(source), -1) {
			resp, err := http.Get("http://" + n.HTTP + m[1] + "?unknown")
			must(t, err)
			resp.Body.Close()
			if resp.StatusCode == http.StatusMethodNotAllowed {
				want(m[1])
			}
		}
		return err
	}))
	for commands := repliesTo(t, n, "COMMAND")[0].([]any); len(commands) > 0; {
		info := commands[0].([]any)
		commands = append(commands[1:], info[9].([]any)...)
		has := func(flag any) bool { return slices.Contains(info[2].([]any), flag) }
		if has("admin") || has("write") && info[3] == int64(0) && !has("movablekeys") {
			want(info[0].(string))
		}
	}
	if found < 130 {
		t.Errorf("only %d requests were found", found)
	}
}
