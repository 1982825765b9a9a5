// Builds elements. Strings always become text nodes, never markup.

/** @typedef {Node | string | false | undefined} Child */
/** @typedef {Record<string, string | number>} Attributes */

/** @param {Child[]} children */
const present = (children) => children.filter((c) => c !== false && c !== undefined);

/** @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id */
export const input = (id) => /** @type {HTMLInputElement} */ (byId(id));

/**
 * Makes an element. An attribute named --x sets that CSS variable, since the
 * content security policy forbids style attributes.
 * @param {string} tag @param {Attributes} attributes @param {Child[]} children
 */
export function el(tag, attributes, ...children) {
  const svg = tag === "svg" || tag === "path";
  const node = svg ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("--")) node.style.setProperty(name, String(value));
    else node.setAttribute(name, String(value));
  }
  node.append(...present(children));
  return node;
}

/**
 * Gives an element new content. Nodes that did not change stay, so that a
 * refresh keeps the selection, the focus and the scroll position.
 * @param {string} id @param {Child[]} children
 */
export function fill(id, ...children) {
  patch(byId(id), el("div", {}, ...children));
}

/** @param {Node} target @param {Node} source */
function patch(target, source) {
  const wanted = [...source.childNodes];
  wanted.forEach((next, i) => {
    const old = target.childNodes[i];
    if (!old) target.appendChild(next);
    else if (sameTag(old, next)) patch(old, next);
    else if (!old.isEqualNode(next)) old.replaceWith(next);
  });
  while (target.childNodes.length > wanted.length) target.lastChild?.remove();
}

/** @param {Node} a @param {Node} b */
function sameTag(a, b) {
  return (
    a instanceof Element &&
    b instanceof Element &&
    a.tagName === b.tagName &&
    [...a.attributes, ...b.attributes].every(({ name }) => a.getAttribute(name) === b.getAttribute(name))
  );
}

/**
 * Returns the number in the attribute data-NAME around an event's target, or -1.
 * @param {Event} event @param {string} name
 */
export function dataOf(event, name) {
  const holder = /** @type {Element} */ (event.target).closest(`[data-${name}]`);
  return Number(holder?.getAttribute(`data-${name}`) ?? -1);
}

/** A title that begins with > is aligned right. @param {string[]} titles @param {Child[][]} rows */
export function table(titles, rows) {
  const align = titles.map((title) => ({ class: title.startsWith(">") ? "number" : "" }));
  const head = titles.map((title, i) => el("th", align[i], title.replace(">", "")));
  const body = rows.map((cells) => el("tr", {}, ...titles.map((_, i) => el("td", align[i], cells[i]))));
  return el("table", {}, el("thead", {}, el("tr", {}, ...head)), el("tbody", {}, ...body));
}

/** @param {Record<string, Child>} values */
export const definitions = (values) =>
  Object.entries(values).map(([term, value]) => el("div", {}, el("dt", {}, term), el("dd", {}, value)));

/** @param {Child[]} children */
export const span = (...children) => el("span", {}, ...children);

/** @param {string} text */
export const note = (text) => el("span", { class: "note" }, text);

/** @param {string} text */
export const error = (text) => el("span", { class: "error" }, text);

/** @param {string} colour */
export const swatch = (colour) => el("span", { class: "swatch", "--colour": colour });

/** @param {number} part from 0 to 1 @param {string} colour */
export const bar = (part, colour) => el("span", { class: "bar", "--part": `${100 * part}%`, "--colour": colour });
