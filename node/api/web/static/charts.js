// Throughput and latency of the last hour or minutes, with the events marked.

/** @import {ClusterEvent, Overview, Point, Timeline} from "../types.js" */
import { get } from "./api.js";
import { byId, el, fill, input, span, swatch } from "./dom.js";
import { compact, duration, escaped, timeText } from "./format.js";

/** @typedef {{name: string, value: (point: Point) => number}} Series NaN stands for no value */
/** @typedef {{points: Point[], end: number, seconds: number}} Range */

const COLOURS = ["var(--accent)", "var(--second)"];
const TIMELINE_EVERY_MS = 10_000;
/** A chart has room for so many marks. Events that share a place share a mark. */
const MARK_PLACES = 60;
const MAX_MARK_LINES = 8;

/** @type {Point[]} one a second */
let minutes = [];
/** @type {Timeline} */
let hour = { points: [], events: [] };
let hourAskedAt = -Infinity;

/**
 * A node's history dies with it, so points that covered more nodes are kept.
 * @param {Point[]} before @param {Point[]} points
 */
function merge(before, points) {
  const known = new Map(before.map((p) => [p.time, p]));
  return points.map((p) => {
    const old = known.get(p.time);
    return old && old.nodes > p.nodes ? old : p;
  });
}

export function initCharts() {
  byId("ranges").addEventListener("change", draw);
}

/** @param {Overview} overview */
export function showCharts({ traffic }) {
  minutes = merge(minutes, traffic.history ?? []);
  draw();
  if (performance.now() - hourAskedAt >= TIMELINE_EVERY_MS) refreshHour();
}

async function refreshHour() {
  hourAskedAt = performance.now();
  /** @type {Timeline | undefined} The overview reports a node that is gone. */
  const timeline = await get("v1/timeline").catch(() => undefined);
  if (!timeline) return;
  hour = { points: merge(hour.points, timeline.points), events: timeline.events };
  draw();
}

/** The hour has coarser points, so a young cluster is drawn from those of the minutes. @returns {Range} */
function chosenRange() {
  const longer = hour.points.length > 0 && minutes.length > 0 && hour.points[0].time < minutes[0].time;
  const points = longer && input("last-hour").checked ? hour.points : minutes;
  const end = minutes.at(-1)?.time ?? 0;
  const seconds = 60 * Math.ceil((end - (points[0]?.time ?? end)) / 60);
  return { points, end, seconds: Math.min(Math.max(seconds, 60), 3600) };
}

function draw() {
  const range = chosenRange();
  /** @type {Series[]} */
  const rates = [
    { name: "reads", value: (p) => p.reads_per_s },
    { name: "writes", value: (p) => p.writes_per_s },
  ];
  /** @type {Series[]} */
  const latencies = [
    { name: "p50", value: (p) => p.p50_seconds || NaN },
    { name: "p99", value: (p) => p.p99_seconds || NaN },
  ];
  fill("throughput", ...chart("Throughput", range, rates, 10, (n) => `${compact(n)}/s`));
  fill("latency", ...chart("Latency", range, latencies, 0.001, duration));
}

/**
 * @param {string} title @param {Range} range @param {Series[]} series
 * @param {number} least the lowest top of the scale
 * @param {(value: number) => string} format
 */
function chart(title, range, series, least, format) {
  const top = roundUp(Math.max(least, ...series.flatMap((s) => range.points.map(s.value).filter(Number.isFinite))));
  const newest = minutes.at(-1);
  const legend = series.map(({ name, value }, i) => {
    const now = newest ? value(newest) : NaN;
    return span(swatch(COLOURS[i]), `${name} ${Number.isNaN(now) ? "–" : format(now)}`);
  });
  const lines = series.map((s, i) => el("path", { class: "series", d: path(range, s, top), "--colour": COLOURS[i] }));
  const frame = { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title} over time` };
  return [
    el("header", {}, el("h2", {}, title), el("div", { class: "legend" }, ...legend)),
    el(
      "div",
      { class: "plot" },
      el("div", { class: "y" }, span(format(top)), span(format(top / 2)), span("0")),
      el("div", { class: "area" }, el("svg", frame, el("path", { d: "M0 0H100M0 50H100M0 100H100" }), ...lines), ...marks(range)),
      el("div", { class: "x" }, span(`${duration(range.seconds)} ago`), span("now")),
    ),
  ];
}

/** Returns the next number that makes a tidy scale. @param {number} value */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 3, 4, 6, 8].find((step) => step * power >= value) ?? 10);
}

/** Returns the place of a time, in percent of the width. @param {Range} range @param {number} time */
const xOf = ({ end, seconds }, time) => Math.min(100 - (100 * (end - time)) / seconds, 100);

/** A value between gaps is a dot. @param {Range} range @param {Series} series @param {number} top */
function path(range, { value }, top) {
  const steps = range.points.map((p, i) => {
    if (Number.isNaN(value(p))) return "";
    const point = `${Math.max(xOf(range, p.time), 0).toFixed(2)} ${(100 - (100 * value(p)) / top).toFixed(2)}`;
    return i > 0 && Number.isFinite(value(range.points[i - 1])) ? `L${point}` : `M${point}h0`;
  });
  return steps.join("");
}

/** @param {Range} range */
function marks(range) {
  /** @param {ClusterEvent} event */
  const x = (event) => xOf(range, Date.parse(event.time) / 1000);
  const shown = hour.events.filter((event) => x(event) >= 0);
  const places = Map.groupBy(shown, (event) => Math.floor((x(event) * MARK_PLACES) / 100));
  return [...places.values()].map((events) => {
    const lines = events.slice(0, MAX_MARK_LINES).map((event) => `${timeText(event.time)} ${escaped(event.text)}`);
    if (events.length > MAX_MARK_LINES) lines.push(`and ${events.length - MAX_MARK_LINES} more`);
    return el("a", { class: "mark", href: "#events", title: lines.join("\n"), "aria-label": lines[0], "--x": `${x(events[0])}%` });
  });
}
