// The table of Raft groups and the tiles of the hosts.

/** @import {Group, Member, Overview, Raft, Rates, Status} from "../types.js" */
import { bar, el, error, fill, note, span, swatch, table } from "./dom.js";
import { compact, count, duration, isUncounted, load, roughCount, roughSize, size } from "./format.js";
import { NEUTRAL, groupColour } from "./theme.js";

/** @param {Overview} overview */
export function showGroups({ status, traffic }) {
  const busiest = Math.max(1, ...Object.values(traffic.groups).map(load));
  const titles = ["Group", "Leader", "Followers", ">Shards", ">Keys", ">Size", ">Reads/s", ">Writes/s", "Load"];
  const rows = status.groups.map((group) => groupRow(group, traffic.groups[group.gid], busiest));
  const ctrler = [span(swatch(NEUTRAL), "ctrler"), status.ctrler.leader || error("none"), followers(status.ctrler)];
  fill("groups", table(titles, [...rows, ctrler]));
}

/** @param {Group} group @param {Rates | undefined} rates @param {number} busiest */
function groupRow(group, rates, busiest) {
  const colour = groupColour(group.gid);
  return [
    span(swatch(colour), `${group.gid} `, !group.in_config && note(group.formed ? "not joined" : "not formed")),
    group.leader || error("none"),
    followers(group),
    count(group.shards),
    isUncounted(group) ? "?" : roughCount(group.keys),
    isUncounted(group) ? "?" : roughSize(group.bytes),
    count(rates?.reads_per_s ?? 0),
    count(rates?.writes_per_s ?? 0),
    bar(load(rates) / busiest, colour),
  ];
}

/** Nodes answer at slightly different times, so lag counts from the highest index. @param {Raft} raft */
function followers({ servers }) {
  const highest = Math.max(...servers.map((s) => s.applied));
  const items = servers.filter((s) => !s.leader).map((s) => {
    if (!s.alive) return error(`${s.node} down`);
    return span(`${s.node} `, note(`${s.voter ? "" : "non-voter, "}lag ${compact(highest - s.applied)}`));
  });
  return el("div", { class: "replicas" }, ...items);
}

/** @param {string} a @param {string} b */
const naturally = (a, b) => a.localeCompare(b, "en", { numeric: true });

/** Hosts that are down come first, then each zone's together. @param {Overview} overview */
export function showHosts({ status, traffic }) {
  const rates = new Map(Object.entries(traffic.nodes));
  const members = status.members.toSorted(
    (a, b) => Number(a.alive) - Number(b.alive) || naturally(a.zone, b.zone) || naturally(a.node, b.node),
  );
  fill("hosts", ...members.map((member) => hostTile(member, status, rates.get(member.node))));
}

/** @param {Member} member @param {Status} status @param {Rates | undefined} rates */
function hostTile(member, status, rates) {
  /** @param {Raft | undefined} raft */
  const star = (raft) => (member.alive && raft?.leader === member.node ? "★" : "");
  const roles = member.groups.map((gid) => span(swatch(groupColour(gid)), gid + star(status.groups.find((g) => g.gid === gid))));
  if (member.ctrler) roles.push(span(`ctrler${star(status.ctrler)}`));
  const state = member.alive ? note(rates ? `${compact(load(rates))}/s` : "up") : error("down");
  const facts = [member.zone && `zone ${member.zone}`, member.weight !== 1 && `weight ${member.weight}`, member.draining && "draining"];
  if (member.replace_in_seconds) facts.push(`replaced in ${duration(member.replace_in_seconds)}`);
  const placement = facts.filter(Boolean).join(" · ");
  return el(
    "li",
    { class: member.alive ? "" : "bad", title: `release ${member.version || "unknown"}` },
    el("header", {}, el("strong", {}, member.node), state),
    placement !== "" && note(placement),
    el("div", { class: "legend" }, span(member.client), ...roles, roles.length === 0 && span(member.auto ? "no replica" : "gateway")),
    disk(member),
  );
}

/** @param {Member} member */
function disk({ disk_used_bytes: used, disk_free_bytes: free }) {
  if (used + free === 0) return false;
  return el("div", { class: "disk" }, note(`${size(used)} used, ${size(free)} free`), bar(used / (used + free), "var(--muted)"));
}
