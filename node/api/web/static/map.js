// The map of the shards, coloured by group, size or load.

/** @import {Move, Overview, Shards} from "../types.js" */
import { byId, dataOf, el, fill, span, swatch } from "./dom.js";
import { count, roughCount, roughSize, size } from "./format.js";
import { Grid } from "./grid.js";
import { listed, progress } from "./moves.js";
import { NEUTRAL, UNSERVED, groupColour, ramp } from "./theme.js";

const canvas = /** @type {HTMLCanvasElement} */ (byId("map"));
const view = { mode: "group", hovered: -1, selected: -1, group: -1 };
/** @type {Overview | undefined} */
let shown;
/** @type {Grid | undefined} */
let grid;

export function initMap() {
  /** @param {Partial<typeof view>} change @param {() => void} refresh */
  const update = (change, refresh) => {
    Object.assign(view, change);
    refresh();
  };
  /** @param {MouseEvent} event */
  const shardAt = (event) => grid?.cellAt(event.offsetX, event.offsetY) ?? -1;
  byId("modes").addEventListener("change", (e) => update({ mode: /** @type {HTMLInputElement} */ (e.target).value }, drawMap));
  byId("legend").addEventListener("pointerover", (e) => update({ group: dataOf(e, "gid") }, drawMap));
  byId("legend").addEventListener("pointerleave", () => update({ group: -1 }, drawMap));
  canvas.addEventListener("pointermove", (e) => update({ hovered: shardAt(e) }, describe));
  canvas.addEventListener("pointerleave", () => update({ hovered: -1 }, describe));
  canvas.addEventListener("click", (e) => selectShard(shardAt(e) === view.selected ? -1 : shardAt(e)));
  addEventListener("resize", drawMap);
}

/** @param {number} shard -1 for none */
export function selectShard(shard) {
  view.selected = shard;
  drawMap();
}

/** @param {Overview} overview */
export function showMap(overview) {
  shown = overview;
  fill("shard-count", `${count(overview.shards.gid.length)}, sorted by group`);
  drawMap();
}

export function drawMap() {
  if (!shown || byId("cluster-tab").hidden) return;
  const { shards, status } = shown;
  const { colours, legend } = view.mode === "group" ? byGroup(shards) : byValue(shards);
  for (const shard of shards.unserved) colours[shard] = UNSERVED;
  // Placement deals shards out in turn, so in their own order the colours would be noise.
  grid = new Grid(canvas, [...colours.keys()].sort((a, b) => shards.gid[a] - shards.gid[b]));
  for (const [shard, colour] of colours.entries()) grid.paint(shard, colour);
  drawMoves(grid, status.migrations);
  if (view.selected >= 0) grid.mark(view.selected, "ring");
  fill(
    "legend",
    ...legend,
    status.migrations.length > 0 && span(el("span", { class: "swatch outline" }), "moving"),
    shards.unserved.length > 0 && span(swatch(UNSERVED), "not served"),
  );
  describe();
}

/** Small cells have no room for progress, and frames on all would cover the map. @param {Grid} grid @param {Move[]} moves */
function drawMoves(grid, moves) {
  const small = grid.gap === 0;
  if (view.mode === "group") {
    for (const move of moves) {
      if (small) grid.paint(move.shard, grid.ink, 0.5);
      else grid.paint(move.shard, groupColour(move.to), Math.max(progress(move), 0.15));
    }
  }
  for (const move of small ? listed(moves) : moves) grid.mark(move.shard, "frame");
}

/** @param {Shards} shards */
function byGroup(shards) {
  const gids = [...new Set(shards.gid)].sort((a, b) => a - b);
  const prefix = gids.length > 8 ? "" : "group ";
  return {
    colours: shards.gid.map((gid) => (view.group < 0 || gid === view.group ? groupColour(gid) : NEUTRAL)),
    legend: gids.map((gid) => el("span", { "data-gid": gid }, swatch(groupColour(gid)), gid ? prefix + gid : "no owner")),
  };
}

/** Uses a square-root scale, so that one large value does not wash out the rest. @param {Shards} shards */
function byValue(shards) {
  const values = view.mode === "size" ? shards.bytes : shards.reads.map((reads, i) => reads + shards.writes[i]);
  const highest = Math.max(0, ...values);
  const steps = ramp();
  return {
    colours: values.map((v) => (v <= 0 ? NEUTRAL : steps[Math.round(Math.sqrt(v / highest) * (steps.length - 1))])),
    legend: [
      span("0"),
      el("span", { class: "ramp", "--ramp": `linear-gradient(90deg, ${steps.join()})` }),
      span(view.mode === "size" ? size(highest) : `${count(highest)} operations/s`),
      highest > 0 && span(`highest: shard ${values.indexOf(highest)}`),
    ],
  };
}

function describe() {
  const shard = view.hovered >= 0 ? view.hovered : view.selected;
  if (!shown || shard < 0) {
    fill("shard-detail", "Point at a shard for details.");
    return;
  }
  const { gid, keys, bytes, reads, writes, unserved } = shown.shards;
  const move = shown.status.migrations.find((m) => m.shard === shard);
  const facts = [
    `Shard ${shard}`,
    gid[shard] ? `group ${gid[shard]}` : "no owner",
    move && `moving to group ${move.to}`,
    unserved.includes(shard) && "not served",
    bytes[shard] < 0 ? "size unknown" : `${roughCount(keys[shard])} ${keys[shard] === 1 ? "key" : "keys"} · ${roughSize(bytes[shard])}`,
    `${count(reads[shard])} reads/s · ${count(writes[shard])} writes/s`,
  ];
  fill("shard-detail", facts.filter(Boolean).join(" · "));
}
