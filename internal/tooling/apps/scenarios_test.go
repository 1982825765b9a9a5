//go:build apps

package apps

import (
	"net"
	"strings"
	"testing"
)

// scenario runs a program. On a cluster its two addresses are those of different nodes.
type scenario func(t *testing.T, first, second string)

var scenarios = []struct {
	name string
	run  scenario
}{
	{"redis-py", script("python", "redis_py.py")},
	{"node-redis", script("node", "node_redis.js")},
	{"Predis", script("php", "predis.php")},
	{"Django", script("python", "django_cache.py")},
	{"redsync", script("redsync")},
	{"rueidis", script("rueidis")},
	{"sessions", script("python", "expired_sessions.py")},
	{"Sidekiq", sidekiq.scenario},
	// Database 2 keeps it apart from Sidekiq 6.
	{"Sidekiq 8", func(t *testing.T, first, second string) { sidekiq8.scenario(t, first+"/2", second+"/2") }},
	{"Laravel", laravel.scenario},
	{"phpredis", script(strings.Fields(phpredis.client + " scenario")...)},
	{"Celery", celery.scenario},
	{"BullMQ", bullMQ.scenario},
	{"RQ", rq.scenario},
	{"socket.io", script("node", "socket_io.js")},
	{"redis-benchmark", redisBenchmark},
}

// TestScenarios also fails on an error reply that a program ignores, unless Redis gave it too.
func TestScenarios(t *testing.T) {
	redis, c := startRedis(t), startCluster(t)
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			var expected map[failure]bool
			if !t.Run("redis", func(t *testing.T) { expected = s.run.errorReplies(t, redis, redis) }) {
				return
			}
			t.Run("shardkv", func(t *testing.T) {
				for f := range s.run.errorReplies(t, c.Nodes[0].Client, c.Nodes[1].Client) {
					if !expected[f] {
						t.Errorf("%s got -%s, but not from Redis", f.command, f.code)
					}
				}
			})
		})
	}
	admin(t, c.Nodes[0], "verify")
}

// errorReplies runs the scenario and returns the errors that the server sent. It leaves out
// NOSCRIPT, which depends on which client is the first to need a script.
func (s scenario) errorReplies(t *testing.T, first, second string) map[failure]bool {
	proxies := []*proxy{startProxy(t, first), startProxy(t, second)}
	s(t, proxies[0].addr, proxies[1].addr)
	seen := map[failure]bool{}
	for _, p := range proxies {
		for f := range p.failures() {
			if f.code != lostConnection && f.code != "NOSCRIPT" {
				seen[f] = true
			}
		}
	}
	return seen
}

// script is a scenario in one program, which gets the second address as its last argument.
func script(args ...string) scenario {
	return func(t *testing.T, first, second string) {
		start(t, first, nil, append(args, "redis://"+second)...).wait(t)
	}
}

// redisBenchmark runs the default tests with fewer requests.
func redisBenchmark(t *testing.T, addr, _ string) {
	host, port, _ := net.SplitHostPort(addr)
	output := start(t, addr, nil, "redis-benchmark", "-h", host, "-p", port, "-n", "1000", "--csv").wait(t)
	if strings.Contains(output, "WARNING") || !strings.Contains(output, `"XADD"`) {
		t.Error("redis-benchmark warned, or did not reach its last test")
	}
}
