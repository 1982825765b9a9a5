// Light and dark, and the colours that the canvas needs.

import { byId, fill } from "./dom.js";

/** Red is kept for shards that are not served. */
export const UNSERVED = "#e5484d";
export const NEUTRAL = "#8891a033";
const GROUPS = [
  "#5b8fdb", "#4db39a", "#e2b35c", "#a184d6", "#7cc6e4", "#8dab52", "#dba0c8", "#66789c",
  "#c08a5e", "#2f8b94", "#c5cf7c", "#7a62b3", "#9ad6b4", "#94803e", "#aab6f0", "#4c8659",
];

const system = matchMedia("(prefers-color-scheme: dark)");
const isDark = () => (localStorage.getItem("theme") ?? (system.matches ? "dark" : "light")) === "dark";

/** @param {number} gid */
export function groupColour(gid) {
  if (gid === 0) return NEUTRAL;
  return GROUPS[gid - 1] ?? `oklch(${0.58 + 0.1 * (gid % 3)} 0.11 ${70 + ((gid * 97) % 257)})`;
}

/** Returns 32 colours, from the lowest value to the highest. */
export function ramp() {
  const [from, to] = isDark() ? [0.3, 0.9] : [0.95, 0.38];
  return Array.from({ length: 32 }, (_, i) => {
    const lightness = from + ((to - from) * i) / 31;
    return `oklch(${lightness} ${0.02 + 0.13 * Math.sqrt(i / 31)} ${310 - 90 * lightness})`;
  });
}

/** Follows the system until the user picks the other theme. @param {() => void} changed */
export function initTheme(changed) {
  const apply = () => {
    document.documentElement.dataset.theme = isDark() ? "dark" : "light";
    fill("theme", isDark() ? "Light" : "Dark");
    changed();
  };
  byId("theme").addEventListener("click", () => {
    if (isDark() === system.matches) localStorage.setItem("theme", isDark() ? "light" : "dark");
    else localStorage.removeItem("theme");
    apply();
  });
  system.addEventListener("change", apply);
  addEventListener("storage", apply);
  apply();
}
