// The list of hot keys.

/** @import {Advice, HotKey, Overview} from "../types.js" */
import { byId, dataOf, el, fill, note, swatch, table } from "./dom.js";
import { count, keyText } from "./format.js";
import { selectShard } from "./map.js";
import { groupColour } from "./theme.js";

/** @type {Overview} The list is empty until there is one. */
let shown;
/** @type {HotKey | undefined} The key that was clicked. Its name is not shortened. */
let chosen;

export function initKeys() {
  byId("hotkeys").addEventListener("click", (event) => {
    chosen = shown.traffic.keys[dataOf(event, "key")];
    selectShard(chosen?.shard ?? -1);
    showHotKeys(shown);
  });
}

/** @param {Overview} overview */
export function showHotKeys(overview) {
  shown = overview;
  const { keys, advice, unanswered } = overview.traffic;
  fill(
    "hotkeys",
    keys.length > 0 ? table(["Key", ">Reads/s", ">Writes/s"], keys.map(row)) : el("p", { class: "empty" }, "No key stands out."),
    advice && suggestion(advice),
    unanswered.length > 0 && note(`The clients of ${unanswered.join(", ")} are not counted.`),
  );
}

/** @param {HotKey} hot @param {number} i */
function row(hot, i) {
  const text = hot.key === chosen?.key ? keyText(hot, Infinity) : keyText(hot);
  const name = el(
    "div",
    {},
    swatch(groupColour(hot.gid)),
    el("button", { class: "key", "data-key": i, title: `shard ${hot.shard}, group ${hot.gid}` }, text),
    hot.db > 0 && el("span", { class: "pill" }, `db ${hot.db}`),
    hot.spread && el("span", { class: "pill", title: "Followers may answer its reads." }, "spread"),
  );
  return [name, count(hot.reads_per_s), count(hot.writes_per_s)];
}

/** @param {Advice} advice */
function suggestion({ text, moves }) {
  const commands = moves.map((move) => el("code", {}, `shardkv group move ${move.shard} ${move.to}`));
  return el("div", { class: "advice" }, el("p", {}, text), ...commands);
}
