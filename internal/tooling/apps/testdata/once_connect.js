import { readFileSync } from "node:fs";
import Redis from "ioredis";
import { once } from "./once.mjs";

const { SENTINELS, REDIS_URL, SHARDKV_CA, SHARDKV_USER: username, SHARDKV_PASSWORD: password } = process.env;

/** @returns {import("ioredis").RedisOptions} */
function secureOptions() {
  const tls = { ca: readFileSync(SHARDKV_CA) };
  return { username, password, tls, enableTLSForSentinelMode: true, sentinelUsername: username, sentinelPassword: password, sentinelTLS: tls };
}

/**
 * Returns a client with deploy/clients/once.mjs. Without SENTINELS it connects to REDIS_URL.
 * @param {import("ioredis").RedisOptions} options
 * @param {number} [limitMs]
 */
export function connect(options = {}, limitMs = undefined) {
  const sentinels = SENTINELS?.split(",").map((addr) => addr.split(":")).map(([host, port]) => ({ host, port: Number(port) }));
  const failover = { name: "mymaster", sentinels, failoverDetector: true, sentinelCommandTimeout: 1000, ...(SHARDKV_CA && secureOptions()) };
  const redis = sentinels ? new Redis({ ...failover, ...options }) : new Redis(REDIS_URL, options);
  return once(redis, limitMs).on("error", reportEvent);
}

/**
 * Reports an "error" event, unless it only says that a socket or all sentinels have failed for now.
 * @param {NodeJS.ErrnoException} error
 */
export function reportEvent(error) {
  const ofConnection = /^E(CONN|PIPE|TIMEDOUT)/.test(error.code ?? "") || error.message.startsWith("All sentinels are unreachable");
  console.log(ofConnection ? "event" : "error", String(error));
}
