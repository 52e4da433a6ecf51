// Shows the most missed, hottest and largest keys, and the panel that explains a single key.

import { request } from "./api.js";
import { markSlot } from "./ring.js";
import { bar, byId, bytes, duration, element, named, rate, show, showFacts, showPanel, visible } from "./view.js";

const MAX_LISTED_KEYS = 6;
const REMOVALS = {
    expired: "It expired",
    evicted: "It was evicted to make space",
    deleted: "It was deleted",
    invalidated: "It was invalidated by a tag, a prefix or a clear",
};

let currentQuery = null;
let node = { restApi: "", groups: [] };

/** Lists the groups to choose from. The selection stays when a group appears, as Redis databases do at first use. */
function showGroupOptions(groups) {
    const names = groups.map(({ name }) => name);
    const largest = groups.filter(group => group.entries > 0).sort((a, b) => b.entries - a.entries)[0];
    const select = byId("group");
    const selected = select.value || largest?.name || "default";
    show("group", ...names.map(name => new Option(visible(name), name)));
    if (select.value !== selected && names.includes(selected)) select.value = selected;
}

export function showLookup({ restApi, groups }) {
    node = { restApi, groups };
    showGroupOptions(groups);
}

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
    if (isPointedAt || byId(id).matches(":focus-within")) return;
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
    button.addEventListener("click", () => {
        byId("group").value = group;
        byId("key").value = key;
        byId("key-result").focus();
        explain({ group, key });
    });
    return button;
}

/** Returns the REST API's URL for a key. The key is sent as base64url, because a browser would resolve "..". */
function urlOf(resource, { group, key }) {
    const binary = Array.from(new TextEncoder().encode(key), byte => String.fromCharCode(byte)).join("");
    const encoded = btoa(binary).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
    return `${node.restApi}groups/${encodeURIComponent(group)}/${resource}/${encoded}?keyEncoding=base64url`;
}

async function remove(query) {
    try {
        await request(urlOf("keys", query), "DELETE");
    } catch (error) {
        if (error.code !== "key_not_found") throw error;
    }
}

/** Shows the state of a key, after the given request has completed. */
async function explain(query, precedingRequest = Promise.resolve()) {
    currentQuery = query;
    byId("remove").hidden = true;
    const entry = await precedingRequest.then(() => request(urlOf("explain", query))).catch(error => ({ error }));
    if (currentQuery !== query) return; // a newer query has replaced this one

    show("verdict", ...entry.error ? [entry.error.message] : [named(query.key), " ", verdictOf(entry)]);
    showFacts("facts", entry.error ? {} : factsOf(entry));
    markSlot(entry.slot ?? null);
    const mayRemove = node.groups.find(group => group.name === query.group)?.mayRemove;
    byId("remove").hidden = !((entry.found || entry.cachedAsNotFound) && mayRemove);
}

function verdictOf({ found, hot, cachedAsNotFound, missCause, missingForMs }) {
    if (cachedAsNotFound) return "is cached as not found: the origin has no value for it.";
    if (found) return hot ? "is cached, and hot." : "is cached.";
    if (!missCause) return "is not cached.";
    const time = duration(Math.max(1, missingForMs / 1000));
    return missCause in REMOVALS
        ? `is not cached. ${REMOVALS[missCause]} about ${time} ago.`
        : `is not cached. Its owner has no record of it in the last ${time}.`;
}

const factsOf = entry => ({
    ...entry.type && { Type: entry.type, Size: bytes(entry.length), Tags: entry.tags?.join(", ") || "none" },
    ...entry.found && {
        Age: duration(entry.ageMs / 1000),
        Expires: Number.isFinite(entry.ttlMs) ? `in ${duration(entry.ttlMs / 1000)}` : "never",
    },
    Slot: `${entry.slot}`,
    Owner: entry.owner,
    "Fallback node": entry.fallbackNodes[0] ?? "none",
    Replicas: entry.replicas.join(", ") || "none",
    "Near caches": entry.nearCacheHolders.join(", ") || "none",
});

byId("key-form").addEventListener("submit", event => {
    event.preventDefault();
    explain({ group: byId("group").value, key: byId("key").value });
});

byId("remove").addEventListener("click", () => {
    if (!confirm(`Remove ${visible(currentQuery.key)} from the whole cluster?`)) return;
    byId("key-result").focus();
    explain(currentQuery, remove(currentQuery));
});
