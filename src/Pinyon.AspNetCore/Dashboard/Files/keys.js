// Shows the list of hot keys, and the panel that explains where a single key is stored.

import { request } from "./api.js";
import { markSlot } from "./ring.js";
import { bar, byId, duration, element, named, rate, show, showFacts, visible } from "./view.js";

let currentQuery = null;
let node = { restApi: "", groups: [] };

/** Lists the groups to choose from. The selection stays when a group appears, as Redis databases do at first use. */
function showGroupOptions(names) {
    const select = byId("group");
    const selected = select.value || "default";
    show("group", ...names.map(name => new Option(visible(name), name)));
    if (select.value !== selected && names.includes(selected)) select.value = selected;
}

export function showKeys({ restApi, groups, hotKeys }) {
    node = { restApi, groups };
    showGroupOptions(groups.map(({ name }) => name));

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

/** Returns the REST API's URL for a key. The key is sent as base64url, because a browser would resolve "..". */
function urlOf(resource, { group, key }) {
    const bytes = Array.from(new TextEncoder().encode(key), byte => String.fromCharCode(byte)).join("");
    const encoded = btoa(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
    return `${node.restApi}groups/${encodeURIComponent(group)}/${resource}/${encoded}?keyEncoding=base64url`;
}

async function remove(query) {
    try {
        await request(urlOf("keys", query), "DELETE");
    } catch (error) {
        if (error.code !== "key_not_found") throw error;
    }
}

/** Shows where a key is stored, after the given request has completed. */
async function explain(query, precedingRequest = Promise.resolve()) {
    currentQuery = query;
    byId("remove").hidden = true;
    const entry = await precedingRequest.then(() => request(urlOf("explain", query))).catch(error => ({ error }));
    if (currentQuery !== query) return; // a newer query has replaced this one

    const verdict = entry.found ? ` is cached${entry.hot ? ", and hot" : ""}.` : " is not cached.";
    show("verdict", ...entry.error ? [entry.error.message] : [named(query.key), verdict]);
    showFacts("facts", entry.error ? {} : factsOf(entry));
    markSlot(entry.slot ?? null);
    const mayRemove = node.groups.find(group => group.name === query.group)?.mayRemove;
    byId("remove").hidden = !(entry.found && mayRemove);
}

const factsOf = entry => ({
    Slot: `${entry.slot}`,
    Owner: entry.owner,
    "Fallback node": entry.fallbackNodes[0] ?? "none",
    Replicas: entry.replicas.join(", ") || "none",
    "Near caches": entry.nearCacheHolders.join(", ") || "none",
    ...entry.found && {
        Age: duration(entry.ageMs / 1000),
        Expires: Number.isFinite(entry.ttlMs) ? `in ${duration(entry.ttlMs / 1000)}` : "never",
    },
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
