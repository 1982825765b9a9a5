// The tab that shows what fills the disks.

/** @import {Prefix, Space} from "../types.js" */
import { queryValue } from "./api.js";
import { bar, byId, dataOf, el, note, table } from "./dom.js";
import { count, keyText, plural, size } from "./format.js";
import { empty, load } from "./load.js";
import { showValue } from "./value.js";

/** @type {Space | undefined} */
let shown;
/** @type {Prefix | undefined} the prefix whose keys are broken down */
let within;

export function initSpace() {
  byId("refresh-space").addEventListener("click", measure);
  byId("space-list").addEventListener("click", (event) => {
    const prefix = shown?.prefixes[dataOf(event, "prefix")];
    const key = shown?.largest[dataOf(event, "key")];
    if (prefix || dataOf(event, "all") >= 0) {
      within = prefix;
      measure();
    } else if (key) {
      location.hash = "keys";
      showValue(key, key.db);
    }
  });
}

/** Sampling is work for the cluster, so opening the tab again does not repeat it. */
export function showSpace() {
  if (!shown) measure();
}

function measure() {
  load("space-list", `v1/space?count=20&prefix=${queryValue(within?.prefix ?? "", within?.prefix_base64)}`, render);
}

/** @param {Prefix} p */
const prefixText = (p) => (p.prefix === "" ? "(no prefix)" : keyText({ key: p.prefix, key_base64: p.prefix_base64 }));

/** @param {Space} space */
function render(space) {
  shown = space;
  const about = space.estimated ? "~" : "";
  const prefixes = space.prefixes.map((p, i) => [
    el("div", {}, el("button", { class: "key", "data-prefix": i }, prefixText(p))),
    bar(p.bytes / space.bytes, "var(--accent)"),
    about + size(p.bytes),
    about + count(p.keys),
  ]);
  const largest = space.largest.map((key, i) => [
    el("div", {}, el("button", { class: "key", "data-key": i }, keyText(key))),
    key.type,
    String(key.db),
    size(key.bytes),
  ]);
  const tables = [table(["Prefix", "Share", ">Bytes", ">Keys"], prefixes), table(["Largest keys", "Type", ">DB", ">Bytes"], largest)];
  return [
    el(
      "p",
      { class: "summary" },
      `${about}${size(space.bytes)} in ${about}${plural(space.keys, "key")}`,
      within && ` under ${prefixText(within)}`,
      within && el("button", { "data-all": 0 }, "All keys"),
      note(`measured ${new Date().toLocaleString()}`),
    ),
    space.keys > 0 ? el("div", { class: "halves names" }, ...tables.map((t) => el("div", {}, t))) : empty("No keys."),
    Boolean(space.outbox_bytes) && el("p", { class: "note" }, `The outboxes of feeds keep ${size(space.outbox_bytes ?? 0)} beside the keys.`),
    space.estimated && el("p", { class: "note" }, "~ is estimated from samples."),
    Boolean(space.missing_shards) && el("p", { class: "error" }, `The figures lack ${plural(space.missing_shards ?? 0, "shard")}.`),
  ];
}
