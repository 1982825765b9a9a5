// Runs the queues that the argument describes, until its input ends. It prints "done" for each
// job, "ready" once every queue has run one, and a line for each failure.
import { EventEmitter, once } from "node:events";
import { createConnection } from "node:net";
import { Queue, Worker } from "bullmq";
import { AbstractConnector, Redis } from "ioredis";

/** @typedef {{source: string, addr: string}} Endpoint */
/** @typedef {{name: string, backlog: number, jobs: number, producers: Endpoint[], workers: Endpoint[]}} Spec */

/** @param {unknown} error */
function report(error) {
  console.log(JSON.stringify(String(error)));
}

/**
 * ioredis has no option for the local address, so this gives it a connector.
 * @param {Endpoint} endpoint
 */
function connect({ source, addr }) {
  const [host, port] = addr.split(":");
  class Connector extends AbstractConnector {
    constructor() {
      super(0);
    }

    async connect() {
      this.stream = createConnection({ host, port: Number(port), localAddress: source || undefined });
      return this.stream;
    }
  }
  return new Redis({ Connector, maxRetriesPerRequest: null });
}

/**
 * Starts a queue's clients, and resolves when they have run a job.
 * @param {Spec} spec
 */
async function start({ name, backlog, jobs, producers, workers }) {
  const events = new EventEmitter().setMaxListeners(0);
  let unfinished = 0;
  let begun = 0;

  /** @param {Queue} queue */
  async function produce(queue) {
    while (begun < jobs) {
      begun++;
      while (unfinished >= backlog) await once(events, "done");
      unfinished++;
      try {
        await queue.add("job", {});
      } catch (error) {
        unfinished--;
        report(error);
      }
    }
  }

  function finish() {
    unfinished--;
    console.log("done");
    events.emit("done");
  }

  const queues = producers.map((endpoint) => new Queue(name, { connection: connect(endpoint) }).on("error", report));
  await queues[0].drain(); // An earlier cell may have left jobs.
  for (const endpoint of workers) {
    const worker = new Worker(name, async () => {}, { connection: connect(endpoint) });
    worker.on("completed", finish);
    worker.on("error", report);
  }
  queues.forEach(produce);
  await once(events, "done");
}

process.stdin.on("end", () => process.exit()).resume();
await Promise.all(JSON.parse(process.argv[1]).map(start));
console.log("ready");
