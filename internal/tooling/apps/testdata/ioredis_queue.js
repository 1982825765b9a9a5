// Usage: node ioredis_queue.js produce|work
import { createInterface } from "node:readline";
import Redis from "ioredis";

const sentinels = process.env.SENTINELS.split(",").map((addr) => ({ host: addr.split(":")[0], port: Number(addr.split(":")[1]) }));
const redis = new Redis({ name: "mymaster", sentinels, failoverDetector: true, sentinelCommandTimeout: 1000 });
redis.on("error", console.error);

async function produce() {
  for await (const job of createInterface({ input: process.stdin })) {
    await redis.lpush("ioredis", job).then(
      () => console.log(`queued ${job}`),
      (error) => console.log(`error ${error}\nfailed ${job}`),
    );
  }
}

async function work() {
  for (;;) {
    await redis.brpop("ioredis", 0).then(
      ([, job]) => console.log(`ran ${job}`),
      (error) => console.log(`error ${error}`),
    );
  }
}

await redis.ping();
console.log("ready");
await { produce, work }[process.argv[2]]();
