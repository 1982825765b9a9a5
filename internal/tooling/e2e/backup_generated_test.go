//go:build e2e

package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"shardkv/internal/adminapi"
	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
)

// One batch of keys overfills a small cache.
const (
	smallCache = 64 << 10
	largeCache = 64 << 20
	batchKeys  = 100
)

var generatedDatabases = []int{0, 1, backup.MarkerDB}

// generatedCluster is a node whose keys, caches and users change at random.
type generatedCluster struct {
	*harness.Node
	t       *testing.T
	rnd     *rand.Rand
	deleted map[string]bool // users that were deleted and not set again
}

// clusterContents is what a restore may harm.
type clusterContents struct {
	keys   map[int][]string
	caches map[int]adminapi.Cache
	users  map[string]string // their lines of ACL LIST
}

func (c generatedCluster) contents() clusterContents {
	now := clusterContents{keys: map[int][]string{}, caches: c.caches(), users: map[string]string{}}
	for _, db := range generatedDatabases {
		for _, key := range repliesTo(c.t, c.Node, fmt.Sprint("SELECT ", db), "KEYS *")[1].([]any) {
			now.keys[db] = append(now.keys[db], key.(string))
		}
	}
	for _, line := range repliesTo(c.t, c.Node, "ACL LIST")[0].([]any) {
		now.users[strings.Fields(line.(string))[1]] = line.(string)
	}
	return now
}

func (c generatedCluster) caches() map[int]adminapi.Cache {
	var list []adminapi.Cache
	must(c.t, c.Get(c.t.Context(), adminapi.PathCaches, &list))
	caches := map[int]adminapi.Cache{}
	for _, cache := range list {
		caches[cache.DB] = cache
	}
	return caches
}

// evictsABatch says whether a cache loses some of a batch of keys, which have no expiry.
func evictsABatch(c adminapi.Cache) bool { return c.Size == smallCache && !c.Volatile }

// change never overfills a cache, so only a restore can cause an eviction.
func (c generatedCluster) change() {
	for range 8 {
		db := generatedDatabases[c.rnd.IntN(len(generatedDatabases))]
		selectDB := fmt.Sprint("SELECT ", db)
		user := fmt.Sprint("user", c.rnd.IntN(4))
		switch c.rnd.IntN(8) {
		case 0, 1:
			cache := adminapi.Cache{Size: []int64{smallCache, largeCache}[c.rnd.IntN(2)], Volatile: c.rnd.IntN(3) == 0}
			if evictsABatch(cache) {
				repliesTo(c.t, c.Node, selectDB, "FLUSHDB")
			}
			setCache(c.t, c.Node, db, cache.Size, "--force", fmt.Sprint("--volatile=", cache.Volatile))
		case 2, 3, 4:
			if evictsABatch(c.caches()[db]) || c.rnd.IntN(4) == 0 {
				cli(c.t, c.Node, 0, "cache", "unset", strconv.Itoa(db))
			}
			mset := "MSET"
			for range batchKeys {
				mset += fmt.Sprintf(" %x %s", c.rnd.Uint64(), strings.Repeat("v", 1000))
			}
			repliesTo(c.t, c.Node, selectDB, mset)
		case 5:
			repliesTo(c.t, c.Node, fmt.Sprintf("ACL SETUSER %s on resetpass >%x", user, c.rnd.Uint64()))
			delete(c.deleted, user)
		case 6:
			if fmt.Sprint(repliesTo(c.t, c.Node, "ACL DELUSER "+user)) == "[1]" {
				c.deleted[user] = true
			}
		case 7:
			repliesTo(c.t, c.Node, selectDB, "FLUSHDB", "CONFIG SET notify-keyspace-events "+[]string{"", "Ex", "Kg"}[c.rnd.IntN(3)])
		}
	}
}

// restore runs one form of the command, and checks what it has done to keys and users.
func (c generatedCluster) restore(dir string, saved clusterContents, flags string) {
	t := c.t
	whole := flags == "" || flags == "--settings"
	if whole {
		repliesTo(t, c.Node, "FLUSHALL")
	}
	before := c.contents()
	_, said, status := c.CLI(cliBound, append([]string{"backup", "restore", dir}, strings.Fields(flags)...)...)
	if status != 0 {
		t.Fatalf("restore %s: status %d, %s", flags, status, said)
	}
	after := c.contents()
	for _, db := range generatedDatabases {
		wanted := before.keys[db]
		loads := (whole || strings.Contains(flags, "*")) && len(saved.keys[db]) > 0
		if loads {
			wanted = slices.Concat(wanted, saved.keys[db])
		}
		old, now := before.caches[db], after.caches[db]
		if len(before.keys[db]) > 0 && now.Size > 0 && (old.Size == 0 || old.Volatile && !now.Volatile || evictsABatch(now) && !evictsABatch(old)) {
			t.Fatalf("restore %s has exposed the keys of database %d: %+v, then %+v\n%s", flags, db, old, now, said)
		}
		// Without --settings, the cluster's own cache may be too small for the saved keys.
		if loads && evictsABatch(now) && !strings.Contains(flags, "--settings") && strings.Contains(said, fmt.Sprintf("the cache in database %d ", db)) {
			repliesTo(t, c.Node, fmt.Sprint("SELECT ", db), "FLUSHDB")
			continue
		}
		lost := slices.DeleteFunc(wanted, func(key string) bool { return slices.Contains(after.keys[db], key) })
		if len(lost) > 0 || loads && evictsABatch(now) {
			t.Fatalf("restore %s has lost %d keys of database %d, or will: %+v\n%s", flags, len(lost), db, now, said)
		}
	}
	for name, rules := range after.users {
		named := strings.Contains(said, fmt.Sprintf("the user %q is restored", name))
		if rules != before.users[name] && (before.users[name] != "" || c.deleted[name] || !named) {
			t.Fatalf("restore %s has let in %s\n%s", flags, rules, said)
		}
	}
}

// SHARDKV_SEED repeats a run.
func TestGeneratedRestoresDoNoHarm(t *testing.T) {
	t.Parallel()
	seed, err := strconv.ParseUint(os.Getenv("SHARDKV_SEED"), 10, 64)
	if err != nil {
		seed = rand.Uint64()
	}
	t.Logf("SHARDKV_SEED=%d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	start := func() generatedCluster { return generatedCluster{emptyNode(t, 4, 1), t, rnd, map[string]bool{}} }
	forms := []string{"", "--settings", "--settings-only", "--match *", "--match * --replace",
		"--match * --settings", "--match * --settings --replace", "--match none --settings --replace"}
	rounds := 3
	if testing.Short() {
		rounds = 1
	}
	source := start()
	for range rounds {
		other := start()
		for _, form := range rnd.Perm(len(forms)) {
			dir := t.TempDir()
			source.change()
			saved := source.contents()
			wantBackup(t, source.Node, 0, "", "create", dir)
			for _, target := range []generatedCluster{source, other} {
				target.change()
				target.restore(dir, saved, forms[form])
			}
		}
	}
}
