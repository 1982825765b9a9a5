package redis

import (
	"context"
	"errors"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/access/acl"
	"shardkv/node/redis/execute"
	"shardkv/node/router/coordinator"
)

// directBackend runs transactions without isolation, and fails every WATCH.
type directBackend struct{ *fake }

func (b directBackend) Conn() Conn { return directSession{b.fake.Conn()} }

type directSession struct{ Conn }

func (directSession) Expect(kv.Reply)  {}
func (directSession) Progress() error  { return nil }
func (directSession) KeysUsed() int    { return 0 }
func (directSession) Now(kv.Key) int64 { return 0 }

func (directSession) Hold(kv.DBSet, string) error    { return nil }
func (directSession) EarlierWrites() map[kv.Key]bool { return nil }

// Stored is true for what the transaction has written too, since that is stored at once.
func (s directSession) Stored(key kv.Key) bool {
	p, _ := s.Exec(kv.Command{Op: kv.OpExists, DB: key.DB, Args: [][]byte{[]byte(key.Name)}})
	return p.Int == 1
}

func (directSession) KeepReply(p kv.Reply) int { return p.Footprint() }

func (directSession) Watch(context.Context, []kv.Key, bool) ([]txn.Watch, error) {
	return nil, errors.New("TRYAGAIN no leader")
}

func (s directSession) Run(ctx context.Context, r coordinator.Request, _ bool) (kv.Reply, error) {
	return r.Body(ctx, s)
}

func (s directSession) Exec(cmd kv.Command) (kv.Reply, error) {
	return s.Do(context.Background(), []kv.Command{cmd}, execute.Options{})[0], nil
}

func dialDirect(t *testing.T, change func(*Config)) *client {
	return dial(t, serve(t, nil, func(c *Config) {
		c.Backend = directBackend{newFake()}
		change(c)
	}))
}

func TestRightsApplyInTransactions(t *testing.T) {
	k := dialDirect(t, func(c *Config) {
		c.Users = acl.NewTable([]acl.Account{testAccount("app", acl.Write, "app:*"), testAccount("viewer", acl.Read)})
	})
	k.matches("AUTH app pw-app", "OK")
	k.matches("EVAL return(redis.call('incr','app:1')) 0", ":1")
	k.matches("EVAL return 1 other", "-NOPERM")
	k.matches("EVAL redis.call('get','other') 0", "-NOPERM")
	k.matches("EVAL redis.call('flushall') 0", "-NOPERM")
	k.matches("MULTI", "OK")
	k.matches("GET other", "-NOPERM")
	k.matches("EXEC", "-EXECABORT")
	k.matches("AUTH viewer pw-viewer", "OK")
	k.matches("EVAL redis.call('del','app:1') 0", "-NOPERM")
}

func TestFunctionsNeedRights(t *testing.T) {
	k := dialDirect(t, func(c *Config) {
		c.Users = acl.NewTable([]acl.Account{testAccount("app", acl.Write, "app:*"), testAccount("viewer", acl.Read)})
	})
	for _, user := range []string{"viewer", "app"} {
		k.matches("AUTH "+user+" pw-"+user, "OK")
		k.matches("FUNCTION LOAD x", "-NOPERM")
		k.matches("FUNCTION DELETE x", "-NOPERM")
		k.matches("FUNCTION FLUSH", "-NOPERM")
		k.matches("FUNCTION LIST", `\[]`)
		k.matches("FCALL_RO f 1 app:1", "-ERR Function not found")
	}
	k.matches("FCALL f 1 other", "-NOPERM")
}

func TestFailedWatchStopsExec(t *testing.T) {
	k := dialDirect(t, func(*Config) {})
	k.matches("WATCH a", "-TRYAGAIN")
	for _, want := range []string{"-TRYAGAIN", `\[:1\]`} {
		k.matches("MULTI", "OK")
		k.matches("INCR a", "QUEUED")
		k.matches("EXEC", want)
	}
}

func TestClusterModeRules(t *testing.T) {
	k := dialDirect(t, func(c *Config) { c.Redirect = true })
	k.matches("SELECT 1", "-ERR .*cluster mode")
	k.matches("MOVE a 1", "-ERR .*cluster mode")
	if got := k.ask("EVAL", "#!lua\nreturn redis.pcall('get', 'b')", "1", "a"); got != "-ERR Script attempted to access keys that do not hash to the same slot" {
		t.Error(got)
	}
}

// oneSet answers the read of SORT's elements, since the fake has only strings.
type oneSet struct{ directSession }

func (s oneSet) Run(ctx context.Context, r coordinator.Request, _ bool) (kv.Reply, error) {
	return r.Body(ctx, s)
}

func (s oneSet) Exec(cmd kv.Command) (kv.Reply, error) {
	if cmd.Name() == "sort_ro" {
		return kv.ArrayOf(kv.BulkReply([]byte("app")), kv.BulkReply([]byte("other"))), nil
	}
	return s.directSession.Exec(cmd)
}

type oneSetBackend struct{ *fake }

func (b oneSetBackend) Conn() Conn { return oneSet{directSession{b.fake.Conn()}} }

func TestSortPatternsObeyKeyPatterns(t *testing.T) {
	k := dialDirect(t, func(c *Config) {
		c.Backend, c.Users = oneSetBackend{newFake()}, acl.NewTable([]acl.Account{testAccount("app", acl.Write, "app:*")})
	})
	k.matches("AUTH app pw-app", "OK")
	k.matches("MSET app:app 2 app:other 1 app:out kept", "OK")
	k.matches("SORT app:ids BY app:* GET # GET app:*", `\[other 1 app 2]`)
	k.matches("SORT app:ids BY *:1", "-NOPERM")
	k.matches("SORT app:ids ALPHA GET *:1->field STORE app:out", "-NOPERM")
	k.matches("SORT app:ids BY app:* STORE other", "-NOPERM")
	k.matches("EVAL return(redis.call('sort_ro','app:ids','by','*:1')) 0", "-NOPERM")
	k.matches("GET app:out", "kept")
}

func TestScriptsSeeTheVersionOfInfo(t *testing.T) {
	k := dialDirect(t, func(c *Config) {})
	k.matches("EVAL return{redis.REDIS_VERSION,redis.REDIS_VERSION_NUM} 0", `\[7.4.0 :459776]`)
}
