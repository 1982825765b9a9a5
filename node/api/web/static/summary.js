// The top of the page: health, problems, warnings and totals.

/** @import {Overview} from "../types.js" */
import { byId, definitions, el, error, fill } from "./dom.js";
import { count, duration, isUncounted, load, plural, roughCount, roughSize } from "./format.js";

/** @param {string} text @param {"good" | "warn" | "bad" | ""} tone */
export function setHealth(text, tone) {
  fill("health", text);
  byId("health").className = `pill ${tone}`;
  document.title = [text, byId("cluster").textContent, "shardkv"].filter(Boolean).join(" · ");
}

/** @param {Overview["status"]} status */
function standbyText({ standby, groups }) {
  if (!standby) return "";
  if (standby.unconfirmed) return "closed until backup follow confirms it · ";
  if (groups.some((g) => g.in_config && g.leader === "")) return "standby, point unknown · ";
  if (standby.progress && !standby.point) return `standby, loading a point: ${standby.progress} · `;
  return standby.point ? `standby, ${duration(standby.lag_seconds)} behind · ` : "standby without a whole point · ";
}

/** @param {Overview} overview */
export function showSummary(overview) {
  const { node, status, shards } = overview;
  fill("cluster", status.cluster.name);
  const backup = status.last_backup && `last backup ${new Date(status.last_backup).toLocaleString()} · `;
  fill("source", `${standbyText(status)}${backup}config ${status.config.num} · seen from ${node.node}`);

  const healthy = status.problems.length === 0;
  const title = plural(status.problems.length, "problem");
  const tone = shards.unserved.length > 0 ? "bad" : "warn";
  const role = status.standby && (status.standby.unconfirmed ? "Closed" : "Standby");
  if (healthy) setHealth(role ?? "Healthy", "good");
  else setHealth(role ? `${role}, ${title}` : title, tone);
  byId("problems").hidden = healthy;
  byId("problems").className = `card alert ${tone}`;
  fill("problems", el("h2", {}, title), el("ul", {}, ...status.problems.map(problem)));
  byId("warnings").hidden = status.warnings.length === 0;
  fill("warnings", el("h2", {}, plural(status.warnings.length, "warning")), el("ul", {}, ...status.warnings.map(problem)));
  fill("totals", ...totals(overview));
}

/** A problem reads "what is wrong: why, and what to do", with commands in backticks. @param {string} line */
function problem(line) {
  const [, what, remedy] = /^([^`]{12,}?): (.*)$/.exec(line) ?? ["", "", line];
  const parts = remedy.split("`").map((part, i) => (i % 2 ? el("code", {}, part) : part));
  return el("li", {}, el("strong", {}, what), el("p", {}, ...parts));
}

/** @param {Overview} overview */
function totals({ status, traffic, shards }) {
  const unknown = status.groups.some(isUncounted);
  const p99 = traffic.history?.at(-1)?.p99_seconds;
  const unserved = new Set(shards.unserved);
  return definitions({
    "Operations/s": count(load(traffic)),
    "Latency, p99": p99 ? duration(p99) : "–",
    Keys: unknown ? "?" : roughCount(status.groups.reduce((sum, g) => sum + g.keys, 0)),
    Data: unknown ? "?" : roughSize(status.groups.reduce((sum, g) => sum + g.bytes, 0)),
    "Hosts up": partOf(status.members.filter((m) => m.alive).length, status.members.length),
    [status.standby ? "Shards ready" : "Shards served"]: partOf(shards.gid.filter((gid, i) => gid !== 0 && !unserved.has(i)).length, shards.gid.length),
  });
}

/** @param {number} part @param {number} whole */
function partOf(part, whole) {
  return part < whole ? error(`${count(part)} of ${count(whole)}`) : count(whole);
}
