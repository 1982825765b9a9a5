package apps;

import static apps.Driver.expect;

import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;

/** Lettuce's MasterReplica, which subscribes at every sentinel. */
final class LettuceApp {
  public static void main(String[] args) throws Exception {
    String sentinels =
        "redis-sentinel://" + String.join(",", Driver.SENTINELS) + "?timeout=15s#mymaster";
    var uri = RedisURI.create(Driver.SENTINELS.isEmpty() ? Driver.URL : sentinels);
    var connection = MasterReplica.connect(RedisClient.create(), StringCodec.UTF8, uri);
    connection.setReadFrom(ReadFrom.UPSTREAM_PREFERRED);
    var client = connection.sync();
    Driver.Step job =
        number -> {
          client.set("lettuce:" + number, number);
          expect(client.get("lettuce:" + number), number);
          expect(client.publish("lettuce", number), 0L);
          System.out.println("ran " + number);
        };
    Driver.run(args, job, job);
  }
}
