// The list of shards that are moving.

/** @import {Move, Overview} from "../types.js" */
import { bar, byId, el, fill, note, span, swatch, table } from "./dom.js";
import { count, duration, plural, size, workLeft } from "./format.js";
import { groupColour } from "./theme.js";

const MAX_LISTED = 5;

/** Returns the part of the shard that has arrived. @param {Move} move */
export function progress(move) {
  if (move.state === "gcing") return 1;
  return move.bytes_total > 0 ? Math.min(move.bytes / move.bytes_total, 1) : 0;
}

/** Returns the few moves that get a row, active ones first. @param {Move[]} moves */
export function listed(moves) {
  /** @param {Move} move */
  const rank = (move) => ["cleanup", "waiting"].indexOf(move.phase ?? "waiting");
  return moves.toSorted((a, b) => rank(a) - rank(b)).slice(0, MAX_LISTED);
}

/** @param {Overview} overview */
export function showMoves({ status }) {
  const { migrations } = status;
  const rows = listed(migrations).map(row);
  byId("moves").hidden = rows.length === 0;
  fill(
    "moves",
    el("h3", {}, `${plural(migrations.length, "shard")} moving`),
    status.plan.length === 0 && note(workLeft(status)),
    el("div", { class: "scroll" }, table(["Shard", "Groups", "Progress", ">", "Phase"], rows)),
    migrations.length > rows.length && note(`and ${count(migrations.length - rows.length)} more`),
  );
}

/** @param {Move} move */
function row(move) {
  const facts = [
    move.waits_for ? `waits for ${move.waits_for}` : (move.phase ?? move.state),
    move.bytes_total && size(move.bytes_total),
    move.bytes_per_second && `${size(move.bytes_per_second)}/s`,
    move.seconds_left && `${duration(move.seconds_left)} left`,
  ];
  return [
    String(move.shard),
    span(swatch(groupColour(move.from)), `${move.from} → `, swatch(groupColour(move.to)), String(move.to)),
    bar(progress(move), groupColour(move.to)),
    `${Math.floor(100 * progress(move))}%`,
    note(facts.filter(Boolean).join(" · ")),
  ];
}
