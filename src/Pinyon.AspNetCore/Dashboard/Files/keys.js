// Shows the most missed, hottest and largest keys.

import { lookUp } from "./lookup.js";
import { bar, byId, bytes, element, named, rate, show, showPanel, visible } from "./view.js";

const MAX_LISTED_KEYS = 6;

export function showKeyLists({ groups, hotKeys }) {
    // The analysis ends a shortened key with "…", and writes an unprintable byte as \xNN.
    const keysOf = list => groups.flatMap(group =>
        group[list].map(item => ({ ...item, group: group.name, isExact: !/…$|\\x[0-9a-f]{2}/.test(item.key) })));
    const scanned = Math.min(...groups.map(group => group.scannedPercent));
    const progress = scanned < 100 ? `${scanned}% scanned so far` : null;
    showList("missed-keys", keysOf("missedKeys"), "misses", rate,
        { note: "Misses, at least", emptyNote: "No key misses repeatedly" });
    showList("hot-keys", hotKeys.filter(hot => hot.rate >= .5), "rate", rate,
        { note: "Reads per second, without L1", emptyNote: "No key is read frequently" });
    showList("largest-keys", keysOf("largestKeys"), "bytes", bytes,
        { note: progress ?? "Key, value and tags", emptyNote: progress ?? "No entries" });
}

/** Lists the keys that have the highest values in the given field. */
function showList(id, items, field, format, { note, emptyNote }) {
    // Do not update the list while the user is hovering over it or has focused one of its keys.
    const isPointedAt = matchMedia("(hover: hover)").matches && byId(id).querySelector("button:hover");
    if (isPointedAt || byId(id).matches(":focus-within")) return showPanel(id, false, "Paused while you choose");
    const top = items.sort((a, b) => b[field] - a[field]).slice(0, MAX_LISTED_KEYS);
    const rows = top.map(item => element("li", "",
        buttonOf(item),
        item.cause ? element("span", "note", item.cause.replace("_", " ")) : bar(item[field] / top[0][field]),
        element("span", "number", format(item[field]))));
    show(id, ...rows);
    showPanel(id, rows.length === 0, rows.length > 0 ? note : emptyNote);
}

function buttonOf({ group, key, isExact }) {
    const button = element("button", "", named(key, "key"), " ", named(group, "note"));
    button.value = key;
    button.disabled = !isExact;
    button.title = visible(key) + (isExact ? "" : "\nThis key is too long to show, or is not text.");
    button.addEventListener("click", () => lookUp({ group, key }));
    return button;
}
