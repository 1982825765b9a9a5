//go:build apps

package apps

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/manual"
)

// wrapper makes a program of a fragment from the manual. The program sets the key that is its argument to "stored".
type wrapper struct {
	file string
	run  string // the command line, without the file and the key
	text string // FRAGMENT stands for the fragment
}

const (
	nodeHeader = `import { readFileSync } from "node:fs"; const password = process.env.SHARDKV_PASSWORD;` + "\n"
	nodeFooter = "\nFRAGMENT\n" + `await client.set(process.argv[2], "stored"); process.exit();`
	phpHeader  = `<?php $password = getenv('SHARDKV_PASSWORD');` + "\n"
	phpFooter  = "\nFRAGMENT\n" + `$client->set($argv[1], 'stored');`
	pyHeader   = "import os, sys, redis\npassword = os.environ['SHARDKV_PASSWORD']\n"
	rubyHeader = `password = ENV.fetch("SHARDKV_PASSWORD")` + "\n"
	javaMain   = `import java.util.List; import static java.util.stream.Collectors.toSet;
		public class Example { public static void main(String[] args) { var password = System.getenv("SHARDKV_PASSWORD");` + "\n"
	javaEnd = "\nSystem.exit(0); } }"
)

func sentinelWrappers(trustStore string) map[string]wrapper {
	jars := filepath.Join(os.Getenv("SHARDKV_APPS"), "java/target/dependency/*")
	jvm := "java -XX:TieredStopAtLevel=1 -Djavax.net.ssl.trustStore=" + trustStore + " -Djavax.net.ssl.trustStorePassword=changeit -cp " + jars
	return map[string]wrapper{
		"ioredis":    {"example.js", "node", nodeHeader + `import Redis from "ioredis";` + nodeFooter},
		"node-redis": {"example.js", "node", nodeHeader + `import { createSentinel } from "redis";` + nodeFooter},
		"Predis": {"example.php", "php", phpHeader +
			`require getenv('SHARDKV_APPS') . '/debian/usr/share/php/Predis/autoload.php';` + phpFooter},
		"phpredis": {"example.php", unstable + "php", phpHeader + phpFooter},
		"redis-py": {"example.py", "python", pyHeader + "FRAGMENT\nclient.set(sys.argv[1], 'stored')"},
		"RQ": {"example.py", "python", pyHeader + `FRAGMENT
import rq
rq.Queue(connection=client).enqueue("os.getpid")
client.set(sys.argv[1], "stored")`},
		"django-redis": {"example.py", "python", pyHeader + `FRAGMENT
import django.conf, django_redis
django.conf.settings.configure(CACHES={"default": {
    "BACKEND": "django_redis.cache.RedisCache", "LOCATION": "redis://mymaster/0", "OPTIONS": OPTIONS}})
django_redis.get_redis_connection().set(sys.argv[1], "stored")`},
		"Celery": {"example.py", "python", pyHeader + `import celery
app = celery.Celery()
FRAGMENT
app.send_task("task")
app.connection().default_channel.client.set(sys.argv[1], "stored")`},
		"redis-client": {"example.rb", "ruby", rubyHeader + `$LOAD_PATH.unshift(*Dir["#{ENV.fetch("SHARDKV_APPS")}/debian/**/redis-client-*/lib"])
			require "redis-client"
			FRAGMENT
			client.call("SET", ARGV[0], "stored")`},
		"Sidekiq": {"example.rb", unstable + "ruby", rubyHeader + `require "sidekiq"
			Sidekiq.configure_client do |config|
			FRAGMENT
			end
			Sidekiq::Client.push("class" => "Job", "args" => [])
			Sidekiq.redis { |client| client.call("SET", ARGV[0], "stored") }`},
		"go-redis": {"once_client/main.go", "go run -C once_client", `package main
			import ("context"; "crypto/tls"; "crypto/x509"; "net"; "os"; "time"; "github.com/redis/go-redis/v9")
			func main() {
			password := os.Getenv("SHARDKV_PASSWORD")
			pem, _ := os.ReadFile(os.Getenv("SHARDKV_CA"))
			ca := x509.NewCertPool()
			ca.AppendCertsFromPEM(pem)
			FRAGMENT
			if err := client.Set(context.Background(), os.Args[1], "stored", 0).Err(); err != nil { panic(err) }
			}`},
		"Jedis": {"Example.java", jvm, "import redis.clients.jedis.*;" + javaMain + `FRAGMENT
			client.set(args[0], "stored");` + javaEnd},
		"Lettuce": {"Example.java", jvm, "import io.lettuce.core.*;" + javaMain + `FRAGMENT
			RedisClient.create(uri).connect().sync().set(args[0], "stored");` + javaEnd},
		"Redisson": {"Example.java", jvm, "import org.redisson.config.*;" + javaMain + `var config = new Config();
			FRAGMENT
			org.redisson.Redisson.create(config).getBucket(args[0], org.redisson.client.codec.StringCodec.INSTANCE).set("stored");` + javaEnd},
		"Spring": {"Example.java", jvm, "@org.springframework.boot.autoconfigure.EnableAutoConfiguration" + `
			public class Example { public static void main(String[] args) throws Exception {
			java.nio.file.Files.writeString(java.nio.file.Path.of("application.yaml"), """
FRAGMENT
""");
			org.springframework.boot.SpringApplication.run(Example.class, "--spring.main.web-application-type=none")
				.getBean(org.springframework.data.redis.core.StringRedisTemplate.class).opsForValue().set(args[0], "stored");` + javaEnd},
	}
}

// TestSentinelExamples runs each client's example on the README's cluster, before and after a host dies.
func TestSentinelExamples(t *testing.T) {
	h, isolated := emulateHosts(t, 3)
	if !isolated {
		return
	}
	h.startCluster()
	takeClientSettings(t)
	trustStore := filepath.Join(t.TempDir(), "cacerts")
	keytool := exec.Command("keytool", "-importcert", "-noprompt", "-keystore", trustStore, "-storepass", "changeit", "-file", initFolder+"ca.pem")
	must(t, keytool.Run())

	wrappers := sentinelWrappers(trustStore)
	fragments := sentinelFragments(t)
	if len(fragments) != len(wrappers) {
		t.Errorf("the manual has %d examples, but this test has %d wrappers", len(fragments), len(wrappers))
	}
	runAll := func(phase string, except ...string) {
		for name, w := range wrappers {
			if slices.Contains(except, name) {
				continue
			}
			t.Run(phase+"/"+name, func(t *testing.T) {
				key := name + ":" + phase
				w.runWith(t, fragments[name], key)
				if got := h.on(2, "shardkv get "+key); got != "stored\n" {
					t.Errorf("%s is %q", key, got)
				}
			})
		}
	}
	runAll("healthy")

	// The examples ask this host first. That of phpredis asks no other.
	h.run("kill -KILL $(cat /run/host-1.pid)")
	h.await(2, "shardkv set key value && shardkv status || true", `host-1 +DOWN`)
	runAll("killed", "phpredis")
}

var clientName = regexp.MustCompile(`^(?://|#) ([\w-]+)`)

// sentinelFragments returns the examples by the first word of their comment.
// A paragraph without a comment belongs to all the examples of its block.
func sentinelFragments(t *testing.T) map[string]string {
	blocks, err := manual.Section("../../../docs/connect.md", "Use Sentinel", 7)
	must(t, err)
	fragments := map[string]string{}
	for _, block := range blocks {
		var shared string
		for paragraph := range strings.SplitSeq(block, "\n\n") {
			if m := clientName.FindStringSubmatch(paragraph); m != nil {
				fragments[m[1]] = shared + paragraph
			} else {
				shared += paragraph + "\n"
			}
		}
	}
	return fragments
}

func (w wrapper) runWith(t *testing.T, fragment, key string) {
	cmd := command(t, "", strings.Fields(w.run))
	path := filepath.Join(cmd.Dir, w.file)
	must(t, os.WriteFile(path, []byte(strings.Replace(w.text, "FRAGMENT", fragment, 1)), 0o644))
	must(t, os.Symlink(initFolder+"ca.pem", filepath.Join(cmd.Dir, "ca.pem")))
	cmd.Args = append(cmd.Args, path, key)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s\n%s", err, fragment, out)
	}
}
