// Shows the most missed, hottest and largest keys.

import { lookUp } from "./lookup.js";
import { bar, byId, bytes, element, named, namedKey, rate, show, showPanel, visible } from "./view.js";

const MAX_LISTED_KEYS = 6;

// The analysis replaces the middle of a long key with a hash (its end, in older nodes), and writes some bytes as \xNN.
const ALTERED = /…[0-9a-f]{8}…|…$|\\x[0-9a-f]{2}/;

/** How many characters stay visible before the first one in which a key differs from the others in its list. */
const CONTEXT_LENGTH = 4;

export function showKeyLists({ groups, hotKeys }) {
    const keysOf = list => groups.flatMap(group =>
        group[list].map(item => ({ ...item, group: group.name, isExact: !ALTERED.test(item.key) })));
    const scanned = Math.min(...groups.map(group => group.scannedPercent));
    const progress = scanned < 100 ? `${scanned}% scanned so far` : null;
    showList("missed-keys", keysOf("missedKeys"), "misses", rate,
        { note: "Misses, at least", emptyNote: "No key misses repeatedly" });
    showList("hot-keys", hotKeys.filter(hot => hot.rate >= .5), "rate", rate,
        { note: "Reads per second, without L1", emptyNote: "No key is read frequently" });
    showList("largest-keys", keysOf("largestKeys"), "bytes", bytes,
        { note: progress ?? "Key, value and tags", emptyNote: progress ?? "No readable entries" });
}

/** Lists the keys that have the highest values in the given field. */
function showList(id, items, field, format, { note, emptyNote }) {
    // Do not update the list while the user is hovering over it or has focused one of its keys.
    const isPointedAt = matchMedia("(hover: hover)").matches && byId(id).querySelector("button:hover");
    if (isPointedAt || byId(id).matches(":focus-within")) return showPanel(id, false, "Paused while you choose");
    const top = items.sort((a, b) => b[field] - a[field]).slice(0, MAX_LISTED_KEYS);
    const rows = top.map(item => element("li", "",
        buttonOf(item, top.map(({ key }) => key)),
        item.cause ? element("span", "note", item.cause.replace("_", " ")) : bar(item[field] / top[0][field]),
        element("span", "number", format(item[field]))));
    show(id, ...rows);
    showPanel(id, rows.length === 0, rows.length > 0 ? note : emptyNote);
}

/** Splits a key where it begins to differ from all others. The style sheet cuts off each part separately. */
function splitAtDifference(key, keys) {
    const characters = [...visible(key)];
    const differences = keys.filter(other => other !== key).map(other => [...visible(other)]).map(other => {
        const index = characters.findIndex((character, i) => character !== other[i]);
        return index < 0 ? characters.length : index;
    });
    const start = Math.max(0, Math.max(0, ...differences) - CONTEXT_LENGTH);
    return [characters.slice(0, start).join(""), characters.slice(start).join("")];
}

function buttonOf({ group, key, isExact }, keys) {
    const [shared, distinct] = splitAtDifference(key, keys);
    const parts = [element("span", "shared", shared), element("span", "distinct", distinct)];
    const label = key ? element("bdi", "key", ...parts) : element("span", "key", namedKey(key));
    const button = element("button", "", label, " ", named(group, "note"));
    button.value = key;
    button.disabled = !isExact;
    button.title = visible(key) + (isExact ? "" : "\nThis key is too long to show, or is not text.");
    button.addEventListener("click", () => lookUp({ group, key }));
    return button;
}
