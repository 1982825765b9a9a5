//go:build apps

package apps

import (
	"strings"

	"shardkv/internal/kv"
)

// clientOptions names the sets of options that each library's once_rows program knows. The first has the defaults.
var clientOptions = map[string][]string{
	"redis-py": {"default", "no retries", "own retry", "endless retry", "retry_on_timeout", "health checks",
		"single connection", "blocking pool", "RESP2", "cache"},
	"ioredis": {"default", "no offline queue", "no retries", "endless retry", "no resending", "reconnectOnError",
		"socketTimeout", "long commandTimeout", "auto-pipelining", "lazy", "RESP2"},
	"go-redis": {"default", "no retries", "many retries", "timeouts", "one connection", "auto-pipelining",
		"async auto-pipelining", "RESP2", "cache"},
}

// shortTimeouts are the options with which a stall is more than a lost reply.
var shortTimeouts = []string{"own retry", "retry_on_timeout", "socketTimeout", "timeouts"}

// clientRow is a scenario for the files of deploy/clients. Words that begin with @ are keys of its own.
type clientRow struct {
	name   string
	only   map[string]string // If it is about some options, they are here by library.
	server string            // "redis" for plain Redis
	env    string            // of the program

	// The program makes a new client, and sends the commands in one of these ways:
	//   - "each": one after the other;
	//   - "together": without waiting for replies, which only ioredis can;
	//   - "last apart": like "together", but the last one waits for the replies to the others;
	//   - "pipeline" or "transaction";
	//   - "watch": in a transaction that also adds 1 to what it has read from @watched, until that commits.
	//     A rival adds 100 at each mishap, and before the next MULTI. The only reply is that of the last command.
	//   - "fork": each in a child process, and all with the same process id.
	way      string
	before   string // commands without the proxy
	commands string

	// The row runs once as it is. If it has sweep, it runs again with each mishap at each later step.
	mishap mishap
	at     string // the first request with this name gets that mishap
	late   string // the requests with this name get lateReply
	sweep  bool

	want   string // a pattern for the replies
	after  string // commands without the proxy
	stored string // their replies
	once   string // a request that may be sent once at most, and must be if no reply is an error
}

const (
	shortLimit = "LIMIT_MS=3000"         // It is below silenceTime.
	alone      = "PYTHONWARNINGS=ignore" // No other row has it, so no other thread can hold a lock during a fork.
	unknown    = "error: .*the outcome is unknown[^;]*"
	refused    = "error: once: .* SELECT.*"
	countUp    = "EVAL return(redis.call('INCR',KEYS[#KEYS]))"
)

var notAKey = strings.Repeat("x", kv.MaxKey+1)

var clientRows = []clientRow{
	// Each write runs once, and the program gets its reply.
	{name: "commands", way: "each", commands: "INCR @a; " + countUp + " 1 @a; GET @a", sweep: true,
		want: "1; 2; 2", after: "GET @a", stored: "2"},
	{name: "pops", way: "each", before: "RPUSH @a x y z; RPUSH @b w", commands: "LPOP @a; BLMOVE @a @b LEFT LEFT 0", sweep: true,
		want: "x; y", after: "LRANGE @a 0 -1; LRANGE @b 0 -1", stored: "[z]; [y w]"},
	{name: "pipeline", way: "pipeline", commands: "INCR @a; INCRBY @b 5; " + countUp + " 1 @c", sweep: true,
		want: "1; 5; 1", after: "MGET @a @b @c", stored: "[1 5 1]"},
	{name: "error in a pipeline", way: "pipeline", before: "SET @a text", commands: "LPOP @a; INCR @b", sweep: true,
		want: "error: WRONGTYPE[^;]*; 1", after: "GET @b", stored: "1"},
	{name: "transaction", way: "transaction", commands: "INCR @a; INCRBY @b 5", sweep: true,
		want: "1; 5", after: "MGET @a @b", stored: "[1 5]"},
	{name: "own prefix", way: "each", commands: "ONCE @id 0 INCR @a; ONCE @id 0 INCR @a", sweep: true,
		want: "1; 1", after: "GET @a", stored: "1"},
	{name: "same process id", only: map[string]string{"redis-py": "default"}, env: alone, way: "fork", commands: "INCR @a; INCR @a",
		want: "1; 2", after: "GET @a", stored: "2"},

	// A watched transaction never runs without its watch. The first two commands have no key to place the record.
	{name: "watch", way: "watch", commands: "PING; SPUBLISH channel text; INCR @a", sweep: true,
		want: "1", after: "GET @a", stored: "1"},
	{name: "watch, EXEC is lost", way: "watch", commands: "INCR @a", mishap: lostRequest, at: "EXEC", sweep: true,
		want: "1", after: "GET @a", stored: "1"},
	{name: "watch, the reply to EXEC is lost", way: "watch", commands: "INCR @a", mishap: lostReply, at: "EXEC", sweep: true,
		want: "1", after: "GET @a", stored: "1"},
	{name: "watch, a read times out", way: "watch", commands: "INCR @a", mishap: stall, at: "GET",
		want: "1", after: "GET @a", stored: "1"},
	{name: "watch, a timeout that Retry leaves out", only: map[string]string{"redis-py": "own retry"}, way: "watch", commands: "INCR @a", mishap: stall, at: "GET",
		want: "1", after: "GET @a", stored: "1"},
	{name: "watch, data before a script's key", way: "watch", commands: countUp + " 2 " + notAKey + " @a", mishap: lostReply, at: "EXEC",
		want: "1", after: "GET @a", stored: "1"},
	{name: "watch, data as a script's only key", way: "watch", commands: "EVAL return(0) 1 " + notAKey + "; INCR @a", mishap: lostReply, at: "EXEC",
		want: "1", after: "GET @a", stored: "1"},

	// What ONCE does not cover is sent once. It still waits for a connection.
	{name: "publish", way: "each", commands: "PUBLISH @a text", sweep: true, want: "0|" + unknown, once: "PUBLISH"},
	{name: "publish, the reply is lost", way: "each", commands: "PUBLISH @a text", mishap: lostReply, at: "PUBLISH", want: unknown, once: "PUBLISH"},
	{name: "publish, the handshake fails", only: defaults, way: "each", commands: "PUBLISH @a text", mishap: lostReply, at: "HELLO", want: "0", once: "PUBLISH"},
	{name: "publish in a pipeline", way: "pipeline", commands: "INCR @a; SPUBLISH @a text; INCR @b", sweep: true,
		want: "1; (0|" + unknown + "); 1", after: "MGET @a @b", stored: "[1 1]", once: "SPUBLISH"},
	{name: "publish in a transaction", way: "transaction", commands: "PUBLISH @a text", sweep: true, want: "0"},
	{name: "flush", way: "pipeline", commands: "FLUSHDB; INCR @a", mishap: lostRequest, at: "FLUSHDB",
		want: unknown + "; 1", after: "GET @a", stored: "1", once: "FLUSHDB"},

	// Nothing is repeated after the limit. A client cannot tell a blocking command's wait from a silence.
	{name: "silent command", env: shortLimit, way: "each", commands: "INCR @a", mishap: silence, at: "INCR", want: unknown, once: "INCR"},
	{name: "silent pipeline", env: shortLimit, way: "pipeline", commands: "INCR @a", mishap: silence, at: "INCR", want: unknown, once: "INCR"},
	{name: "silent transaction", env: shortLimit, way: "transaction", commands: "INCR @a", mishap: silence, at: "EXEC", want: unknown, once: "EXEC"},
	{name: "silent watch", env: shortLimit, way: "watch", commands: "INCR @a", mishap: silence, at: "EXEC", want: unknown, once: "EXEC"},
	{name: "silent pop", env: shortLimit, way: "each", before: "RPUSH @a x y", commands: "BLMOVE @a @b LEFT LEFT 1", mishap: silence, at: "BLMOVE",
		want: unknown, once: "BLMOVE"},
	{name: "silent pop without a timeout", env: shortLimit, way: "each", before: "RPUSH @a x y", commands: "BLMOVE @a @b LEFT LEFT 0", mishap: silence, at: "BLMOVE",
		want: unknown, once: "BLMOVE"},
	{name: "silent pop with a long timeout", env: shortLimit, way: "each", before: "RPUSH @a x y", commands: "BLPOP @a 3600", mishap: silence, at: "BLPOP",
		want: unknown, once: "BLPOP"},
	{name: "late reply", only: defaults, env: shortLimit, way: "each", commands: "INCR @a", late: "INCR", want: "1", once: "INCR"},

	// After the limit, a missing record no longer proves that a transaction has not run.
	{name: "watch, the key is found late", only: defaults, env: shortLimit, way: "watch", commands: "INCR @a", mishap: lostRequest, at: "EXEC", late: "COMMAND",
		want: unknown, once: "EXEC"},
	{name: "watch, the cancellation is late", only: defaults, env: shortLimit, way: "watch", commands: "INCR @a", mishap: lostRequest, at: "EXEC", late: "EVAL",
		want: unknown, once: "EXEC"},
	{name: "watch, the record is found late", only: defaults, env: shortLimit, way: "watch", commands: "INCR @a", mishap: lostReply, at: "EXEC", late: "EVAL",
		want: unknown, once: "EXEC"},

	// These are as without the file.
	{name: "wrong password", only: everywhere("wrong password"), way: "each", commands: "INCR @a", want: "error: .*invalid username-password.*"},
	{name: "select", only: map[string]string{"ioredis": "on connect"}, way: "together", commands: "INCR @a; SELECT 1; INCRBY @a 5; SELECT 0; INCR @a", sweep: true,
		want: "1; OK; 5; OK; 2", after: "GET @a; SELECT 1; GET @a", stored: "2; OK; 5"},
	{name: "select before a connection", only: onlyIoredis, way: "last apart", commands: "AUTH default any; SELECT 1; INCR @a; INCR @a", sweep: true,
		want: "OK; OK; 1; 2", after: "SELECT 1; GET @a", stored: "OK; 2"},
	{name: "subscriptions of a lost connection", only: onlyIoredis, way: "last apart", commands: "SUBSCRIBE @a; INCR @b; UNSUBSCRIBE @a; PUBSUB NUMSUB @a",
		mishap: lostReply, at: "INCR", want: "1; 1; 0; .*:a,0"},
	{name: "database", only: everywhere("database 1"), way: "each", commands: "INCR @a", sweep: true,
		want: "1", after: "SELECT 1; GET @a", stored: "OK; 1"},
	{name: "timeout before a connection", only: map[string]string{"ioredis": "commandTimeout"}, way: "each", commands: "INCR @a", mishap: silence, at: "HELLO",
		want: "error: Command timed out", after: "EXISTS @a", stored: "0"},
	{name: "connection closed during a handshake", only: map[string]string{"go-redis": "closed once"}, way: "each", commands: "INCR @a", want: "1"},

	// A file says what to do about what it cannot cover.
	{name: "refused option", only: map[string]string{"ioredis": "blockingTimeout", "go-redis": "FullDuplex"}, way: "each", commands: "INCR @a",
		want: "error: once: (blockingTimeout|FullDuplex) .*", after: "EXISTS @a", stored: "0"},
	{name: "select in a transaction", only: defaults, way: "transaction", commands: "INCR @a; SELECT 1; INCR @a",
		want: refused, after: "EXISTS @a; SELECT 1; EXISTS @a", stored: "0; OK; 0"},
	{name: "select in a watched transaction", only: defaults, way: "watch", commands: "SELECT 1; INCR @a; SELECT 0",
		want: refused, after: "SELECT 1; EXISTS @a", stored: "OK; 0"},
	{name: "select in a pipeline", only: map[string]string{"redis-py": "default", "go-redis": "default"}, way: "pipeline", commands: "SELECT 1; INCR @a; SELECT 0",
		want: refused, after: "SELECT 1; EXISTS @a", stored: "OK; 0"},
	{name: "select in a pipeline", only: onlyIoredis, way: "pipeline", commands: "INCR @a; SELECT 1; INCRBY @a 5; SELECT 0", sweep: true,
		want: "1; OK; 5; OK", after: "GET @a; SELECT 1; GET @a", stored: "1; OK; 5"},
	{name: "option that is given later", only: map[string]string{"go-redis": "later FullDuplex"}, way: "each", commands: "INCR @a",
		want: "error: .*FullDuplex .*", once: "INCR"},
	{name: "option that is given later", only: map[string]string{"go-redis": "later async FullDuplex"}, way: "each", commands: "LPOP @a",
		want: "error: .*FullDuplex .*", once: "LPOP"},
	{name: "option that is given later, the reply is lost", only: map[string]string{"go-redis": "later FullDuplex"}, env: shortLimit, way: "each", commands: "INCR @a",
		mishap: lostReply, at: "INCR", want: unknown, once: "INCR"},
	{name: "Redis, command", only: defaults, server: "redis", way: "each", commands: "INCR @a", want: "error: .*set ONCE_OFF=1.*"},
	{name: "Redis, pipeline", only: defaults, server: "redis", way: "pipeline", commands: "INCR @a", want: "error: .*set ONCE_OFF=1.*"},
	{name: "Redis, transaction", only: defaults, server: "redis", way: "transaction", commands: "INCR @a", want: "error: .*set ONCE_OFF=1.*"},
	{name: "Redis, switched off", only: defaults, server: "redis", env: "ONCE_OFF=1", way: "watch", commands: "INCR @a", want: "1"},
}

var (
	defaults    = everywhere("default")
	onlyIoredis = map[string]string{"ioredis": "default"}
)

func everywhere(options string) map[string]string {
	return map[string]string{"redis-py": options, "ioredis": options, "go-redis": options}
}
