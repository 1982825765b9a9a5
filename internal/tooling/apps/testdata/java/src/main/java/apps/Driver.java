package apps;

import static org.springframework.core.NestedExceptionUtils.getMostSpecificCause;

import java.util.List;
import java.util.Objects;
import java.util.Scanner;

/** What the programs share: their addresses, and the lines in which they report to the test. */
final class Driver {
  static final String URL = System.getenv("REDIS_URL");

  /** The programs connect to URL if this is empty. */
  static final List<String> SENTINELS =
      System.getenv("SENTINELS") == null
          ? List.of()
          : List.of(System.getenv("SENTINELS").split(","));

  /** A part of a program. It gets a job's number, or the URL of a second node. */
  interface Step {
    void run(String argument) throws Exception;
  }

  static {
    // The libraries' threads would keep a failed program alive.
    Thread.currentThread()
        .setUncaughtExceptionHandler(
            (thread, error) -> {
              error.printStackTrace();
              Runtime.getRuntime().halt(1);
            });
  }

  private Driver() {}

  /** Runs the scenario if there is an argument, and otherwise a job for each line of input. */
  static void run(String[] args, Step scenario, Step job) throws Exception {
    if (args.length > 0) {
      scenario.run(args[0]);
      System.exit(0);
    }
    System.out.println("ready");
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String number = lines.nextLine();
      try {
        job.run(number);
        System.out.println("queued " + number);
      } catch (Exception | AssertionError error) {
        report(error);
        System.out.println("failed " + number);
      }
    }
    System.exit(0);
  }

  static void report(Throwable error) {
    System.out.println("error " + getMostSpecificCause(error));
  }

  static void expect(Object got, Object want) {
    if (!Objects.equals(got, want)) {
      throw new AssertionError("got " + got + ", want " + want);
    }
  }
}
