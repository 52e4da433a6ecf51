// Helpers that create DOM elements and format numbers.
// Keys and member names are untrusted input, so they are only ever inserted as text nodes.

export const byId = id => document.getElementById(id);

export function element(tag, className, ...children) {
    const made = Object.assign(document.createElement(tag), { className });
    made.append(...children);
    return made;
}

export function shape(tag, attributes, text = "") {
    const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
    for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
    made.append(text);
    return made;
}

/** Sets an element's children. Replaces only those that changed, to preserve selections and screen reader position. */
export function show(id, ...children) {
    const parent = byId(id);
    children.map(child => child instanceof Node ? child : new Text(child)).forEach((child, i) => {
        const old = parent.childNodes[i];
        if (!old) parent.append(child);
        else if (!old.isEqualNode(child)) old.replaceWith(child);
    });
    while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

/** Sets the note beside the title of the panel that contains an element. An empty panel shows only that line. */
export function showPanel(id, isEmpty, note) {
    const panel = byId(id).closest("section");
    const shownNote = panel.querySelector(".title .note");
    panel.classList.toggle("collapsed", isEmpty);
    if (shownNote.textContent !== note) shownNote.textContent = note;
}

export function showStatus(status, { text = "", note = "", isSevere = false } = {}) {
    show("status", status.replace("_", " "));
    byId("status").className = `state ${status.replace(/[ _]/, "-")}`;
    if (!byId("banner")) return; // The session has ended.
    show("problem", visible(text));
    show("problem-note", note);
    byId("banner").className = text ? `warning ${isSevere ? "severe" : ""}` : "";
}

/** Shows pairs of a name and a text. The caller passes untrusted parts of the texts through visible(). */
export function showFacts(id, facts) {
    show(id, ...Object.entries(facts).map(([name, value]) =>
        element("div", "", element("dt", "", name), element("dd", "", value))));
}

/**
 * Escapes the characters that cannot be seen, look like a space, or could reorder the displayed text. Writes the spaces
 * that a browser would drop or merge as "␣".
 */
export const visible = text => text
    .replace(/(?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}␣]/gu,
        character => `\\u{${character.codePointAt(0).toString(16)}}`)
    .replace(/^ +| +$| {2,}/g, spaces => "␣".repeat(spaces.length));

export const named = (text, className = "") => element("bdi", className, visible(text));

/** Shows a key. The empty key is set in italics, so that it differs from a key with the same words. */
export const namedKey = key => key ? named(key) : element("em", "", "the empty key");

export function bar(share) {
    const filled = element("div", "");
    filled.style.width = `${Math.min(100, Math.ceil(100 * share) || 0)}%`;
    return element("div", "bar", filled);
}

export const sum = numbers => numbers.reduce((a, b) => a + b, 0);

const formatOf = options => {
    const { format } = new Intl.NumberFormat("en", options);
    return number => Number.isFinite(number) ? format(number) : "–";
};

export const whole = formatOf({ maximumFractionDigits: 0 });
export const short = formatOf({ notation: "compact", maximumSignificantDigits: 3 });
export const percent = formatOf({ style: "percent", maximumFractionDigits: 1, roundingMode: "floor" });
export const rate = number => number < 10_000 ? whole(number) : short(number);
export const counted = (number, one, many = `${one}s`) => `${rate(number)} ${number === 1 ? one : many}`;

function inUnits(number, units) {
    const [name, size] = Object.entries(units).findLast(([, size]) => size <= Math.max(number, 1));
    return `${Number((number / size).toFixed(number < 10 * size ? 1 : 0))} ${name}`;
}

export const bytes = number => inUnits(number, { B: 1, KB: 2 ** 10, MB: 2 ** 20, GB: 2 ** 30 });
export const duration = seconds => inUnits(seconds, { s: 1, min: 60, h: 3600, d: 86_400 });

export function milliseconds(number) {
    if (!Number.isFinite(number)) return "–";
    return number >= 1000 ? duration(number / 1000) : inUnits(number * 1000, { µs: 1, ms: 1000 });
}
