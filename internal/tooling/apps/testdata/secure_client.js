// Connects with what `shardkv init` wrote. For each line of input it sets that key, and prints its value.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import Redis from "ioredis";

const { SHARDKV_USER: username, SHARDKV_PASSWORD: password } = process.env;
const tls = { ca: readFileSync(process.env.SHARDKV_CA) };
const redis = new Redis({
  name: "mymaster", failoverDetector: true, sentinelCommandTimeout: 1000,
  sentinels: ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map((host) => ({ host, port: 26379 })),
  username, password, tls, enableTLSForSentinelMode: true,
  sentinelUsername: username, sentinelPassword: password, sentinelTLS: tls,
});
redis.on("error", (error) => console.error(String(error)));

for await (const key of createInterface({ input: process.stdin })) {
  console.log(await redis.set(key, "stored").then(() => redis.get(key)).catch(String));
}
