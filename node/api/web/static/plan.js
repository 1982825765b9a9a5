// The planner's steps, with their reasons.

/** @import {Overview, Step} from "../types.js" */
import { byId, el, fill, note, table } from "./dom.js";
import { count, workLeft } from "./format.js";

const MAX_LISTED = 12;

/** @param {Overview} overview */
export function showPlan({ status }) {
  const { plan } = status;
  const summary = [status.rebalance_paused && "paused", workLeft(status)].filter(Boolean).join(" · ");
  byId("plan").hidden = plan.length === 0;
  fill(
    "plan",
    el("header", {}, el("h2", {}, "Plan"), note(summary || "what the cluster changes by itself")),
    el("div", { class: "scroll" }, table(["Step", "Reason", "State"], plan.slice(0, MAX_LISTED).map(row))),
    plan.length > MAX_LISTED && note(`and ${count(plan.length - MAX_LISTED)} more`),
  );
}

/** @param {Step} step */
function row(step) {
  return [step.action, step.reason, step.waits_for ? note(`waiting: ${step.waits_for}`) : "under way"];
}
