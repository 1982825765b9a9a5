// Throughput and latency of the last minutes.

/** @import {Overview, Point} from "../types.js" */
import { el, fill, span, swatch } from "./dom.js";
import { compact, duration } from "./format.js";

/** @typedef {{name: string, values: number[]}} Series one value a second, NaN for none */

const COLOURS = ["var(--accent)", "var(--second)"];

/** @type {Point[]} */
let history = [];

/** A node's history dies with it, so points that covered more nodes are kept. @param {Point[]} points */
function remember(points) {
  const known = new Map(history.map((p) => [p.time, p]));
  history = points.map((p) => {
    const old = known.get(p.time);
    return old && old.nodes > p.nodes ? old : p;
  });
}

/** @param {Overview} overview */
export function showCharts({ traffic }) {
  remember(traffic.history ?? []);
  const rates = [
    { name: "reads", values: history.map((p) => p.reads_per_s) },
    { name: "writes", values: history.map((p) => p.writes_per_s) },
  ];
  const latencies = [
    { name: "p50", values: history.map((p) => p.p50_seconds || NaN) },
    { name: "p99", values: history.map((p) => p.p99_seconds || NaN) },
  ];
  fill("throughput", ...chart("Throughput", rates, 10, (n) => `${compact(n)}/s`));
  fill("latency", ...chart("Latency", latencies, 0.001, duration));
}

/**
 * @param {string} title @param {Series[]} series
 * @param {number} least the lowest top of the scale
 * @param {(value: number) => string} format
 */
function chart(title, series, least, format) {
  const top = roundUp(Math.max(least, ...series.flatMap((s) => s.values.filter(Number.isFinite))));
  const seconds = 60 * Math.max(1, Math.ceil(series[0].values.length / 60));
  const legend = series.map(({ name, values }, i) => {
    const now = values.at(-1) ?? NaN;
    return span(swatch(COLOURS[i]), `${name} ${Number.isNaN(now) ? "–" : format(now)}`);
  });
  const lines = series.map((s, i) => el("path", { class: "series", d: path(s.values, seconds, top), "--colour": COLOURS[i] }));
  const frame = { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title} over time` };
  return [
    el("header", {}, el("h2", {}, title), el("div", { class: "legend" }, ...legend)),
    el(
      "div",
      { class: "plot" },
      el("div", { class: "y" }, span(format(top)), span(format(top / 2)), span("0")),
      el("svg", frame, el("path", { d: "M0 0H100M0 50H100M0 100H100" }), ...lines),
      el("div", { class: "x" }, span(`${duration(seconds)} ago`), span("now")),
    ),
  ];
}

/** Returns the next number that makes a tidy scale. @param {number} value */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 3, 4, 6, 8].find((step) => step * power >= value) ?? 10);
}

/** Ends at the right edge. A value between gaps is a dot. @param {number[]} values @param {number} seconds @param {number} top */
function path(values, seconds, top) {
  const steps = values.map((value, i) => {
    if (Number.isNaN(value)) return "";
    const x = 100 - (100 * (values.length - 1 - i)) / seconds;
    const point = `${x.toFixed(2)} ${(100 - (100 * value) / top).toFixed(2)}`;
    return Number.isFinite(values[i - 1]) ? `L${point}` : `M${point}h0`;
  });
  return steps.join("");
}
