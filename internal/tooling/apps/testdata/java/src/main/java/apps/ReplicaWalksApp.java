package apps;

import static apps.Driver.expect;

import io.lettuce.core.ReadFrom;
import io.lettuce.core.ScanIterator;
import io.lettuce.core.cluster.RedisClusterClient;
import org.redisson.Redisson;
import org.redisson.api.options.KeysScanOptions;
import org.redisson.config.Config;

/** Cluster clients that read from replicas count, list and delete all keys. */
final class ReplicaWalksApp {
  private static final long KEYS = 1000;

  public static void main(String[] args) {
    var connection = RedisClusterClient.create(Driver.URL).connect();
    var lettuce = connection.sync();
    for (int i = 0; i < KEYS; i++) {
      lettuce.set("walk:" + i, "v");
    }
    connection.setReadFrom(ReadFrom.REPLICA_PREFERRED);
    expect(ScanIterator.scan(lettuce).stream().count(), KEYS);

    var config = new Config();
    config.useClusterServers().addNodeAddress(Driver.URL);
    var redisson = Redisson.create(config).getKeys();
    expect(redisson.count(), KEYS);
    expect(redisson.getKeysStream(KeysScanOptions.defaults().pattern("walk:*")).count(), KEYS);
    expect(redisson.deleteByPattern("walk:*"), KEYS);
    expect(lettuce.dbsize(), 0L);
    System.exit(0);
  }
}
