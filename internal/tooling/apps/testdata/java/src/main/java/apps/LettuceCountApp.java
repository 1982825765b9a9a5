package apps;

import io.lettuce.core.ScanIterator;
import io.lettuce.core.cluster.RedisClusterClient;

/** Lettuce's cluster client finds as many keys as its argument says. */
final class LettuceCountApp {
  public static void main(String[] args) {
    var client = RedisClusterClient.create(Driver.URL).connect().sync();
    long want = Long.parseLong(args[0]);
    Driver.expect(client.dbsize(), want);
    Driver.expect(ScanIterator.scan(client).stream().count(), want);
    System.exit(0);
  }
}
