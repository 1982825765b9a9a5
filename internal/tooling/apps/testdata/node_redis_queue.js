// Usage: node node_redis_queue.js produce|work
// The worker only subscribes. It sends no command that could fail, so it depends on Sentinel's events.
import { createInterface } from "node:readline";
import { createSentinel } from "redis";

const sentinelRootNodes = process.env.SENTINELS.split(",").map((addr) => ({ host: addr.split(":")[0], port: Number(addr.split(":")[1]) }));
const sentinelClientOptions = { socket: { socketTimeout: 3000 }, pingInterval: 1000 };
const redis = createSentinel({ name: "mymaster", sentinelRootNodes, sentinelClientOptions });
redis.on("error", (error) => console.error(String(error)));

async function produce() {
  console.log("ready");
  for await (const job of createInterface({ input: process.stdin })) {
    try {
      await redis.set("node-redis", job); // A node that is cut off would still publish, but cannot write.
      await redis.publish("node-redis", job);
      console.log(`queued ${job}`);
    } catch (error) {
      console.log(`error ${error}\nfailed ${job}`);
    }
  }
}

async function work() {
  await redis.subscribe("node-redis", (job) => console.log(`ran ${job}`));
  console.log("ready");
}

await redis.connect();
await { produce, work }[process.argv[2]]();
