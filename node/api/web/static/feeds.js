// The streams that the cluster fills with changes.

/** @import {Feed, Overview} from "../types.js" */
import { byId, el, fill, note, table } from "./dom.js";
import { count, duration, keyText, size } from "./format.js";

/** @param {Overview} overview */
export function showFeeds({ status }) {
  const feeds = status.feeds ?? [];
  const titles = ["Stream", ">Database", "Match", ">Entries", ">Resets", ">Backlog", ">Lag"];
  byId("feeds").hidden = feeds.length === 0;
  fill(
    "feeds",
    el("header", {}, el("h2", {}, "Feeds"), feeds.some((feed) => feed.incomplete) && note("the figures lack some shards")),
    el("div", { class: "scroll" }, table(titles, feeds.map(row))),
  );
}

/** @param {Feed} feed */
function row(feed) {
  return [
    feed.key === "" ? `feed ${feed.id}` : keyText(feed),
    String(feed.stream_db),
    feed.match.map((key) => keyText({ key })).join(" "),
    count(feed.entries),
    count(feed.resets),
    size(feed.backlog_bytes),
    duration(feed.lag_seconds),
  ];
}
