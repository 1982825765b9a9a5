package apps;

import java.net.URI;
import java.util.List;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.csc.CacheConfig;

/** Jedis's client-side cache keeps a value until a client of another node changes it. */
final class JedisCacheApp {
  public static void main(String[] args) throws Exception {
    var uri = URI.create(Driver.URL);
    var cached =
        RedisClient.builder()
            .hostAndPort(uri.getHost(), uri.getPort())
            .clientConfig(DefaultJedisClientConfig.builder().resp3().build())
            .cacheConfig(CacheConfig.builder().build())
            .build();
    var writer = RedisClient.create(args[0]);
    for (String value : List.of("first", "second", "third")) {
      writer.set("jedis:cached", value);
      while (!value.equals(cached.get("jedis:cached"))) {
        Thread.sleep(10);
      }
      long hits = cached.getCache().getStats().getHitCount();
      while (cached.getCache().getStats().getHitCount() == hits) {
        Driver.expect(cached.get("jedis:cached"), value);
      }
    }
    System.exit(0);
  }
}
