package apps;

import static apps.Driver.expect;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.MINUTES;

import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Function;
import java.util.stream.Stream;
import org.redisson.Redisson;
import org.redisson.api.RBlockingQueue;
import org.redisson.api.RDelayedQueue;
import org.redisson.api.RLock;
import org.redisson.api.RMapCache;
import org.redisson.api.RedissonClient;
import org.redisson.api.map.event.EntryExpiredListener;
import org.redisson.client.RedisException;
import org.redisson.config.Config;
import org.redisson.config.ReadMode;

/** Redisson's locks, map cache and delayed queue. */
final class RedissonApp {
  private final RedissonClient client = connect(Driver.URL);
  private final RMapCache<String, String> cache = client.getMapCache("redisson:cache");
  private final RBlockingQueue<String> due = client.getBlockingQueue("redisson:jobs");
  private final RDelayedQueue<String> delayed = client.getDelayedQueue(due);

  public static void main(String[] args) throws Exception {
    var app = new RedissonApp();
    if (args.length == 0) {
      new Thread(app::work).start();
    }
    Driver.run(args, app::scenario, app::job);
  }

  private static RedissonClient connect(String url) {
    var config = new Config();
    if (Driver.SENTINELS.isEmpty()) {
      config.useSingleServer().setAddress(url);
    } else {
      var servers = config.useSentinelServers().setMasterName("mymaster");
      servers.setReadMode(ReadMode.MASTER).setTimeout(15_000);
      Driver.SENTINELS.forEach(address -> servers.addSentinelAddress("redis://" + address));
    }
    return Redisson.create(config);
  }

  private void job(String number) {
    var lock = client.getLock("redisson:lock:" + number);
    lock.lock();
    try {
      cache.put(number, "value", 5, MINUTES);
      expect(cache.get(number), "value");
      delayed.offer(number, 100, MILLISECONDS);
    } finally {
      lock.unlock();
    }
  }

  private void work() {
    while (true) {
      try {
        System.out.println("ran " + due.take());
      } catch (RedisException | InterruptedException error) {
        Driver.report(error);
      }
    }
  }

  private void scenario(String secondUrl) throws Exception {
    var other = connect(secondUrl);
    var expired = new LinkedBlockingQueue<String>();
    EntryExpiredListener<String, String> listener = event -> expired.add(event.getKey());
    other.getMapCache(cache.getName()).addListener(listener);
    cache.put("brief", "value", 100, MILLISECONDS);
    cache.put("lasting", "value", 5, MINUTES, 5, MINUTES);
    delayed.offer("never", 60, MINUTES);
    delayed.offer("soon", 200, MILLISECONDS);

    countUnderLock(other, c -> c.getLock("redisson:plain"));
    countUnderLock(other, c -> c.getFairLock("redisson:fair"));
    countUnderLock(other, c -> c.getReadWriteLock("redisson:shared").writeLock());

    expect(other.getBlockingQueue(due.getName()).poll(1, MINUTES), "soon");
    expect(delayed.readAll(), List.of("never"));
    expect(expired.poll(1, MINUTES), "brief");
    expect(List.copyOf(cache.keySet()), List.of("lasting"));
  }

  /** Has threads of two clients read and rewrite a counter, which only the lock protects. */
  private void countUnderLock(RedissonClient other, Function<RedissonClient, RLock> lockOf)
      throws Exception {
    var tasks = Stream.of(client, client, other, other).map(c -> addTen(c, lockOf.apply(c)));
    for (var result : Executors.newCachedThreadPool().invokeAll(tasks.toList())) {
      result.get();
    }
    expect(client.getAtomicLong("redisson:count").getAndDelete(), 40L);
  }

  private static Callable<Void> addTen(RedissonClient client, RLock lock) {
    var counter = client.getAtomicLong("redisson:count");
    return () -> {
      for (int i = 0; i < 10; i++) {
        lock.lock();
        counter.set(counter.get() + 1);
        lock.unlock();
      }
      return null;
    };
  }
}
