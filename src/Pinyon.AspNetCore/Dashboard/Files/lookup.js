// The panel that explains and removes a single key. Its result always belongs to the group and the key in its form.

import { request } from "./api.js";
import { Feed } from "./feed.js";
import { markSlot } from "./ring.js";
import { lock } from "./session.js";
import { byId, bytes, duration, named, namedKey, show, showFacts, visible } from "./view.js";

const HINT = byId("outcome").textContent;
const REMOVALS = {
    expired: "It expired",
    evicted: "It was evicted to make space",
    deleted: "It was deleted",
    invalidated: "It was invalidated by a tag, a prefix or a clear",
    dropped: "Nobody is known to have deleted it, but it was dropped after an outage",
    owner_changed: "Its owner failed, and a process without a copy of its entries took over",
};

let restApi = "";
let nodeGroups = [];
let clusterGroups = [];

/** The group and the key that the panel shows, and the feed that keeps their entry up to date. */
let current = null;

/** Offers the groups that the node knows. At first, the group with the most entries at this node is selected. */
export function offerNodeGroups(state) {
    restApi = state.restApi;
    nodeGroups = state.lookupGroups ?? state.groups; // During an upgrade, an older node may respond.
    const largest = state.groups.filter(group => group.entries > 0).sort((a, b) => b.entries - a.entries);
    const candidates = [...largest, { name: "default" }, ...nodeGroups];
    showGroupOptions(byId("group").value || candidates.find(({ name }) => findGroup(name))?.name);
}

/** Also offers the groups that only other members store. */
export function offerClusterGroups({ lookupGroups = [] }) {
    clusterGroups = lookupGroups;
    if (byId("group").value) showGroupOptions(byId("group").value);
}

const findGroup = name => [...nodeGroups, ...clusterGroups].find(group => group.name === name);

/** Lists the groups. The selected one stays even if the cluster drops it, so that only the user changes the form. */
function showGroupOptions(selected) {
    const names = new Set([...nodeGroups, ...clusterGroups].map(({ name }) => name));
    if (selected) names.add(selected);
    show("group", ...[...names].sort().map(name => new Option(visible(name), name)));
    if (selected && byId("group").value !== selected) byId("group").value = selected;
}

/** Fills in the form, and looks up the key. */
export function lookUp({ group, key }) {
    showGroupOptions(group);
    byId("key").value = key;
    byId("key-result").focus();
    explain({ group, key });
}

/** Returns the REST API's URL for a key. The key is sent as base64url, because a browser would resolve "..". */
function urlOf(resource, { group, key }) {
    const binary = Array.from(new TextEncoder().encode(key), byte => String.fromCharCode(byte)).join("");
    const encoded = btoa(binary).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
    return `${restApi}groups/${encodeURIComponent(group)}/${resource}/${encoded}?keyEncoding=base64url`;
}

/** Stops following the current key, and replaces its result with a message. */
function reset(...message) {
    current?.feed?.stop();
    current = null;
    show("key-age");
    show("removal");
    showMessage(...message);
}

function showMessage(...message) {
    show("outcome", ...message);
    show("cause");
    showFacts("facts", {});
    markSlot(null);
    byId("remove").hidden = true;
}

function explain(query) {
    reset("Looking up ", namedKey(query.key), " in ", named(query.group), " …");
    const feed = new Feed({
        load: () => request(urlOf("explain", query)),
        show: entry => showEntry(query, entry),
        showState: showLookupFeed,
        interval: 1000,
        patience: 2000,
    });
    current = { query, feed };
    feed.start();
}

function showLookupFeed({ error, ageNote }) {
    if (error?.isSignedOut) return lock(error);
    if (error) showMessage(visible(error.message));
    show("key-age", error ? "" : ageNote);
}

function showEntry({ group, key }, entry) {
    show("outcome", "In ", named(group), ", ", namedKey(key), " ", outcomeOf(entry));
    show("cause", causeOf(entry));
    showFacts("facts", factsOf(entry));
    markSlot(entry.slot);
    byId("remove").hidden = !((entry.found || entry.stale || entry.cachedAsNotFound) && findGroup(group)?.mayRemove);
}

function outcomeOf({ found, hot, stale, servedStale, cachedAsNotFound }) {
    if (servedStale) return "is expired, and served as stale.";
    if (stale) return "is expired, and kept in case its next load fails.";
    if (cachedAsNotFound) return "is cached as not found: the origin has no value for it.";
    if (!found) return "is not cached.";
    return hot ? "is cached, and hot." : "is cached.";
}

function causeOf({ found, type, cachedAsNotFound, missCause, missingForMs }) {
    if (found && type === "file") return "It is a file, whose slices are loaded and evicted one by one.";
    if (found || cachedAsNotFound || !missCause) return "";
    const time = duration(Math.max(1, missingForMs / 1000));
    return missCause in REMOVALS
        ? `${REMOVALS[missCause]} about ${time} ago.`
        : `Its owner has no record of it in the last ${time}.`;
}

const listOf = (names = []) => names.map(visible).join(", ") || "none";

const factsOf = entry => ({
    ...entry.type && { Type: visible(entry.type), Size: bytes(entry.length), Tags: listOf(entry.tags) },
    ...entry.found && {
        Age: duration(entry.ageMs / 1000),
        Expires: Number.isFinite(entry.ttlMs) ? `in ${duration(entry.ttlMs / 1000)}` : "never",
    },
    Slot: `${entry.slot}`,
    Owner: visible(entry.owner),
    "Fallback node": listOf(entry.fallbackNodes.slice(0, 1)),
    Replicas: listOf(entry.replicas),
    "Near caches": listOf(entry.nearCacheHolders),
});

/** Removes a key, and looks it up again. A failure is shown even if the user has moved on to another key. */
async function remove(query) {
    const subject = () => [namedKey(query.key), " from ", named(query.group)];
    reset("Removing ", ...subject(), " …");
    current = { query };
    const error = await request(urlOf("keys", query), "DELETE").catch(error => error);
    if (!byId("explain")) return; // The session has ended meanwhile.
    if (current?.query === query) explain(query);
    if (!error || error.code === "key_not_found") return;
    show("removal", "The removal of ", ...subject(), ` was not confirmed. ${visible(error.message)}`);
}

byId("key-form").addEventListener("input", () => reset(HINT));

byId("key-form").addEventListener("submit", event => {
    event.preventDefault();

    // The field drops the line breaks of a key that was chosen from a list, so an unchanged form repeats its query.
    explain(current?.query ?? { group: byId("group").value, key: byId("key").value });
});

byId("remove").addEventListener("click", () => {
    const { query } = current;
    const key = namedKey(query.key).textContent;
    if (!confirm(`Remove ${key} from the group ${visible(query.group)} in the whole cluster?`)) return;
    byId("key-result").focus();
    remove(query);
});
