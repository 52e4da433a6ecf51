// Shows the list of hot keys, and the panel that explains where a single key is stored.

import { request } from "./api.js";
import { markSlot } from "./ring.js";
import { bar, byId, duration, element, named, rate, show, showFacts, visible } from "./view.js";

let currentQuery = null;

export function showKeys({ groups, hotKeys }) {
    show("group", ...groups.map(({ name }) => new Option(visible(name), name)));

    // Do not update the list while the user is hovering over it or has focused one of its keys.
    const isPointedAt = matchMedia("(hover: hover)").matches && byId("hot-keys").querySelector("button:hover");
    if (isPointedAt || byId("hot-keys").matches(":focus-within")) return;
    const rows = hotKeys.filter(hot => hot.rate >= .5).map(hot => rowOf(hot, hotKeys[0].rate));
    show("hot-keys", ...rows.length > 0 ? rows : [element("li", "note", "This node has no hot keys.")]);
}

function rowOf(hot, highest) {
    const button = element("button", "", named(hot.key, "key"), " ", named(hot.group, "note"));
    button.value = hot.key;
    button.disabled = !hot.isExact;
    if (!hot.isExact) button.title = "This key is too long to show, or is not text.";
    button.addEventListener("click", () => {
        byId("group").value = hot.group;
        byId("key").value = hot.key;
        byId("key-result").focus();
        explain({ group: hot.group, key: hot.key });
    });
    return element("li", "", button, bar(hot.rate / highest), element("span", "number", rate(hot.rate)));
}

async function explain(query, method) {
    currentQuery = query;
    byId("remove").hidden = true;
    const entry = await request("key", query, method).catch(error => ({ error }));
    if (currentQuery !== query) return; // a newer query has replaced this one

    const verdict = entry.found ? ` is cached${entry.hot ? ", and hot" : ""}.` : " is not cached.";
    show("verdict", ...entry.error ? [entry.error.message] : [named(query.key), verdict]);
    showFacts("facts", entry.error ? {} : factsOf(entry));
    markSlot(entry.slot ?? null);
    byId("remove").hidden = !(entry.found && entry.mayRemove);
}

const factsOf = entry => ({
    Slot: `${entry.slot}`,
    Owner: entry.owner,
    "Fallback node": entry.fallback ?? "none",
    Replicas: entry.replicas.join(", ") || "none",
    "Near caches": entry.leaseHolders.join(", ") || "none",
    ...entry.found && {
        Age: duration(entry.age),
        Expires: entry.timeToLive === null ? "never" : `in ${duration(entry.timeToLive)}`,
    },
});

byId("key-form").addEventListener("submit", event => {
    event.preventDefault();
    explain({ group: byId("group").value, key: byId("key").value });
});

byId("remove").addEventListener("click", () => {
    if (!confirm(`Remove ${visible(currentQuery.key)} from the whole cluster?`)) return;
    byId("key-result").focus();
    explain(currentQuery, "DELETE");
});
