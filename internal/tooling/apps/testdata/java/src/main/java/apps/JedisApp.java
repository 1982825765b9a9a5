package apps;

import static apps.Driver.expect;

import java.util.List;
import java.util.stream.Collectors;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;

/** Jedis with pipelines, transactions and scripts. */
final class JedisApp {
  private final UnifiedJedis client = connect();
  private String acknowledged;

  public static void main(String[] args) throws Exception {
    var app = new JedisApp();
    Driver.run(args, app::scenario, app::job);
  }

  private static UnifiedJedis connect() {
    if (Driver.SENTINELS.isEmpty()) {
      return RedisClient.create(Driver.URL);
    }
    return RedisSentinelClient.builder()
        .masterName("mymaster")
        .sentinels(Driver.SENTINELS.stream().map(HostAndPort::from).collect(Collectors.toSet()))
        .clientConfig(DefaultJedisClientConfig.builder().socketTimeoutMillis(15_000).build())
        .build();
  }

  private void job(String number) {
    if (acknowledged != null) {
      var values = client.mget("jedis:a" + acknowledged, "jedis:b" + acknowledged);
      var want = List.of(acknowledged, acknowledged);
      acknowledged = null; // A lost write is reported once.
      expect(values, want);
    }
    try (var transaction = client.multi()) {
      transaction.set("jedis:a" + number, number);
      transaction.set("jedis:b" + number, number);
      expect(transaction.exec(), List.of("OK", "OK"));
    }
    acknowledged = number;
    System.out.println("ran " + number);
  }

  private void scenario(String secondUrl) {
    var other = RedisClient.create(secondUrl);
    try (var pipeline = client.pipelined()) {
      for (int i = 0; i < 500; i++) {
        pipeline.set("jedis:row:" + i, "value");
        pipeline.incr("jedis:count");
      }
    }
    expect(other.keys("jedis:row:*").size(), 500);
    try (var transaction = client.transaction(false)) {
      transaction.watch("jedis:count");
      expect(other.incr("jedis:count"), 501L);
      transaction.multi();
      transaction.del("jedis:count");
      expect(transaction.exec(), null);
    }
    var sha = client.scriptLoad("return redis.call('rpush', KEYS[1], redis.call('get', KEYS[2]))");
    expect(other.evalsha(sha, 2, "jedis:list", "jedis:count"), 1L);
    expect(client.blpop(1, "jedis:empty", "jedis:list"), List.of("jedis:list", "501"));
  }
}
