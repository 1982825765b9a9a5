package apps;

import io.vertx.core.Vertx;
import io.vertx.redis.client.Redis;
import io.vertx.redis.client.RedisAPI;
import io.vertx.redis.client.RedisClientType;
import io.vertx.redis.client.RedisOptions;

/** The cluster client of Vert.x finds as many keys as its argument says. */
final class VertxCountApp {
  public static void main(String[] args) {
    var options =
        new RedisOptions().setType(RedisClientType.CLUSTER).setConnectionString(Driver.URL);
    var vertx = Vertx.vertx();
    try {
      var client = RedisAPI.api(Redis.createClient(vertx, options));
      int want = Integer.parseInt(args[0]);
      Driver.expect(client.dbsize().await().toInteger(), want);
      Driver.expect(client.keys("*").await().size(), want);
    } finally {
      vertx.close();
    }
  }
}
