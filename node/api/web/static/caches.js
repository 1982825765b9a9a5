// The databases that evict keys.

/** @import {Cache, Overview} from "../types.js" */
import { bar, byId, el, fill, note, table } from "./dom.js";
import { count, size } from "./format.js";

/** @param {Overview} overview */
export function showCaches({ status }) {
  const caches = status.caches ?? [];
  const titles = ["Database", "Evicts", ">Size", ">Used", "Fill", ">Evicted", ">Hit rate"];
  byId("caches").hidden = caches.length === 0;
  fill(
    "caches",
    el("header", {}, el("h2", {}, "Caches"), note("hits count at the nodes that answer, since each started")),
    el("div", { class: "scroll" }, table(titles, caches.map(row))),
  );
}

/** @param {Cache} cache */
function row(cache) {
  const reads = cache.hits + cache.misses;
  return [
    String(cache.db),
    cache.volatile ? "keys with an expiry" : "any key",
    size(cache.size),
    `${cache.incomplete ? "at least " : ""}${size(cache.used)}`,
    bar(Math.min(1, cache.used / cache.size), "var(--muted)"),
    count(cache.evicted),
    reads === 0 ? "?" : `${((100 * cache.hits) / reads).toFixed(1)}%`,
  ];
}
