import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.HashMap;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * A closed-loop load generator for ZooKeeper: each of `clients` sessions keeps `depth` requests outstanding. Arguments
 * and output match peerload (peerload/load.go), except for bins. put is setData. get, sget and the reads of mixed are
 * getData, which a server handles locally because ZooKeeper has no linearizable read. patienceMs is ignored, since
 * ZooKeeper manages its own session timeouts.
 */
public class ZkLoad {
  private static final int FILL_WINDOW = 1000;
  private static final int NOTED_MAX = 20_000_000;
  private static final int SESSION_TIMEOUT_MS = 30_000;
  private static final long CONNECT_MAX_MS = 20_000;

  private final Map<String, String> words = new HashMap<>();
  private final String[] hosts;
  private final String op;
  private final int clients;
  private final int depth;
  private final int keys;
  private final byte[] value;
  private final String[] keyNames;
  private final ZooKeeper[] sessions;
  private final AtomicLong errors = new AtomicLong();
  private final AtomicInteger firstError = new AtomicInteger();
  private final AtomicLong lastOk = new AtomicLong();
  private final AtomicLong longest = new AtomicLong();
  private final CountDownLatch inputEnded = new CountDownLatch(1);
  private volatile boolean stopped;
  private volatile boolean measuring;

  public static void main(String[] arguments) throws Exception {
    ZkLoad load = new ZkLoad(arguments);
    load.connect();
    if (load.op.equals("fill")) load.fill();
    else load.run();
    System.out.flush();
    // Exit without waiting for hung sessions.
    Runtime.getRuntime().halt(0);
  }

  private ZkLoad(String[] arguments) {
    for (String word : arguments) {
      int at = word.indexOf('=');
      if (at < 0) throw new IllegalArgumentException("invalid argument \"" + word + "\": expected name=value");
      words.put(word.substring(0, at), word.substring(at + 1));
    }
    hosts = words.get("addrs").split(",");
    op = words.getOrDefault("op", "put");
    clients = whole("clients", 64);
    depth = whole("depth", 1);
    keys = whole("keys", 10000);
    value = new byte[whole("size", 256)];
    new Random(1).nextBytes(value);
    sessions = new ZooKeeper[clients];
    keyNames = allKeys();
    Thread input = new Thread(() -> {
      try {
        while (System.in.read() >= 0) {}
      } catch (java.io.IOException e) {
        // Treat a read error as the end of input.
      }
      inputEnded.countDown();
    });
    input.setDaemon(true);
    input.start();
  }

  private int whole(String name, int usual) {
    return Integer.parseInt(words.getOrDefault(name, Integer.toString(usual)));
  }

  private void connect() throws Exception {
    for (int i = 0; i < clients; i++) {
      CountDownLatch up = new CountDownLatch(1);
      sessions[i] = new ZooKeeper(hosts[i % hosts.length], SESSION_TIMEOUT_MS, event -> {
        if (event.getState() == Watcher.Event.KeeperState.SyncConnected) up.countDown();
      });
      if (!up.await(CONNECT_MAX_MS, TimeUnit.MILLISECONDS)) {
        throw new IllegalStateException("no session with " + hosts[i % hosts.length]);
      }
    }
  }

  /** Precomputes the keys, because formatting one per request would cost more than sending the request. */
  private String[] allKeys() {
    String[] all = new String[keys];
    for (int n = 0; n < keys; n++) all[n] = String.format(Locale.ROOT, "/bench/k%07d", n);
    return all;
  }

  /** Creates each key once. */
  private void fill() throws Exception {
    try {
      sessions[0].create("/bench", new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
    } catch (KeeperException.NodeExistsException e) {
      // Left over from a previous run.
    }
    Semaphore window = new Semaphore(FILL_WINDOW);
    CountDownLatch made = new CountDownLatch(keys);
    for (int k = 0; k < keys; k++) {
      window.acquire();
      sessions[k % clients].create(keyNames[k], value, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT,
          (code, path, context, name) -> {
            if (code != 0 && code != KeeperException.Code.NODEEXISTS.intValue()) errors.incrementAndGet();
            window.release();
            made.countDown();
          }, null);
    }
    made.await();
    System.out.printf(Locale.ROOT, "{\"filled\":%d,\"errors\":%d}%n", keys, errors.get());
  }

  /** Keeps one request outstanding. The response callback, on the session's thread, sends the next. */
  private final class Loop {
    final ZooKeeper session;
    final Random random;
    final Semaphore done = new Semaphore(0);
    long[] took = new long[1 << 12];
    int count;
    long sentNs;

    Loop(int place) {
      session = sessions[place % clients];
      random = new Random(place + 1);
    }

    void next() {
      if (stopped) {
        done.release();
        return;
      }
      String key = keyNames[random.nextInt(keys)];
      boolean put = op.equals("put") || (op.equals("mixed") && random.nextInt(10) == 0);
      sentNs = System.nanoTime();
      if (put) session.setData(key, value, -1, (code, path, context, stat) -> ended(code), null);
      else session.getData(key, false, (code, path, context, data, stat) -> ended(code), null);
    }

    void ended(int code) {
      if (code == 0) ok();
      else failed(code);
      next();
    }

    void ok() {
      if (!measuring) return;
      long now = System.nanoTime();
      long gap = now - lastOk.getAndSet(now);
      if (gap > longest.get()) longest.set(gap);
      if (count == took.length && count < NOTED_MAX / (clients * depth)) took = Arrays.copyOf(took, count * 2);
      if (count < took.length) took[count++] = now - sentNs;
    }

    /** Records an error and pauses, so that failures do not raise the request rate. */
    void failed(int code) {
      if (errors.getAndIncrement() == 0) firstError.set(code);
      try {
        Thread.sleep(1);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private void run() throws Exception {
    List<Loop> loops = new ArrayList<>();
    for (int i = 0; i < clients * depth; i++) loops.add(new Loop(i));
    for (Loop loop : loops) loop.next();
    waitFor(Double.parseDouble(words.getOrDefault("warm", "2")));
    lastOk.set(System.nanoTime());
    errors.set(0);
    measuring = true;
    System.out.println("{\"measuring\":true}");
    System.out.flush();
    long beganNs = System.nanoTime();
    double cpu = cpuSeconds();
    waitFor(Double.parseDouble(words.getOrDefault("secs", "5")));
    measuring = false;
    double seconds = (System.nanoTime() - beganNs) / 1e9;
    double cpuUsed = cpuSeconds() - cpu;
    System.out.println("{\"measured\":true}");
    System.out.flush();
    // The time since the last success also counts as a gap.
    longest.set(Math.max(longest.get(), System.nanoTime() - lastOk.get()));
    stopped = true;
    long endMs = System.currentTimeMillis() + 5000;
    for (Loop loop : loops) {
      loop.done.tryAcquire(Math.max(0, endMs - System.currentTimeMillis()), TimeUnit.MILLISECONDS);
    }
    report(loops, seconds, cpuUsed);
  }

  /** Waits for the given time or until stdin closes. With 0, waits only for stdin. */
  private void waitFor(double seconds) throws InterruptedException {
    if (seconds == 0) inputEnded.await();
    else inputEnded.await((long) (seconds * 1000), TimeUnit.MILLISECONDS);
  }

  private static double cpuSeconds() {
    var system = java.lang.management.ManagementFactory.getOperatingSystemMXBean();
    return ((com.sun.management.OperatingSystemMXBean) system).getProcessCpuTime() / 1e9;
  }

  private void report(List<Loop> loops, double seconds, double cpuUsed) {
    long[] all = loops.stream().flatMapToLong(loop -> Arrays.stream(loop.took, 0, loop.count)).sorted().toArray();
    System.out.printf(Locale.ROOT,
        "{\"ops\":%d,\"errors\":%d,\"firstError\":\"%s\",\"seconds\":%.3f,\"opsPerS\":%.1f,\"p50Ms\":%.4f,"
            + "\"p90Ms\":%.4f,\"p99Ms\":%.4f,\"maxMs\":%.4f,\"longestGapMs\":%.3f,\"loadCores\":%.3f}%n",
        all.length, errors.get(), firstError.get() == 0 ? "" : KeeperException.Code.get(firstError.get()), seconds,
        all.length / seconds, at(all, .5), at(all, .9), at(all, .99), at(all, 1), longest.get() / 1e6,
        cpuUsed / seconds);
  }

  private static double at(long[] sorted, double part) {
    return sorted.length == 0 ? 0 : sorted[(int) (part * (sorted.length - 1))] / 1e6;
  }
}
