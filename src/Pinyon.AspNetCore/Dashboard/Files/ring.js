// Draws the slot ring, the member table and the progress of slot migration.
// Slot 0 is at the top of the ring. Each spoke represents a range of consecutive slots, and is divided among the
// members in proportion to the number of slots that each member owns in that range.

import { byId, bytes, element, named, shape, show, showFacts, sum, whole } from "./view.js";

const SLOTS = 16_384, TONES = 8, INNER = 98, OUTER = 168;
const tones = new Map();

export const isUp = member => ["alive", "leaving"].includes(member.state);

/** Returns the CSS class for a member's color. The color stays the same when other members join or leave. */
function toneOf(name) {
    if (!tones.has(name)) tones.set(name, `tone-${tones.size % TONES}`);
    return tones.get(name);
}

/**
 * Shows a node's state. The members that the node or the analysis reports as lost stay in the table and in the count.
 * While the node waits for silent members, the count is the one by which it decides, as in its banner.
 */
export function showRing({ name, members, owners, migration, lost = [], awaitedSize }, lostElsewhere) {
    const up = members.filter(isUp).map(member => member.name);
    const allLost = [...lost, ...lostElsewhere].sort((a, b) => a.name.localeCompare(b.name));
    const byName = Map.groupBy([...members, ...allLost], member => member.name);
    const all = [...byName.values()].map(([first]) => first);
    const size = Math.max(awaitedSize ?? all.length, up.length);
    show("members", ...all.map(member => rowOf(member, member.name === name, owners)));
    show("spokes", ...spokesOf(owners, up));
    show("members-up", `${up.length} of ${size}`);
    show("members-up-note", size === 1 ? "member is up" : "members are up");
    show("moving", migration.importing + migration.migrating > 0 ? "Slots are migrating" : "No slots are migrating");
    showFacts("migration", {
        Importing: whole(migration.importing),
        Migrating: whole(migration.migrating),
        "Slots migrated": whole(migration.migrated),
        ...migration.entries !== null && { "Entries sent": `${whole(migration.entries)} · ${bytes(migration.bytes)}` },
    });
}

/** Moves the marker on the ring to the given slot, or hides the marker if the slot is null. */
export function markSlot(slot) {
    byId("marker").setAttribute("visibility", slot === null ? "hidden" : "visible");
    byId("marker").setAttribute("transform", `rotate(${360 * slot / SLOTS})`);
}

function rowOf({ name, address, state }, isSelf, owners) {
    const head = element("th", toneOf(name), named(name), " ", named(isSelf ? "this node" : address, "note"));
    head.scope = "row";
    return element("tr", "", head,
        element("td", "", element("span", `state ${state}`, state)),
        element("td", "number", whole(sum(owners.find(owner => owner.name === name)?.spokes ?? []))));
}

function spokesOf(owners, up) {
    const count = owners[0]?.spokes.length ?? 0;
    const reached = Array(count).fill(INNER);
    const point = (spoke, radius) => {
        const angle = 2 * Math.PI * spoke / count;
        return `${(radius * Math.sin(angle)).toFixed(1)} ${(-radius * Math.cos(angle)).toFixed(1)}`;
    };
    const wedge = (slots, i) => {
        if (slots === 0) return "";
        const from = reached[i], length = (OUTER - INNER) * slots * count / SLOTS;
        const to = from + Math.max(length - 1.5, length / 2);
        reached[i] += length;
        return `M${point(i + .17, from)} ${point(i + .17, to)} ${point(i + .83, to)} ${point(i + .83, from)}z`;
    };
    return owners.map(({ name, spokes }) =>
        shape("path", { class: `${toneOf(name)} ${up.includes(name) ? "" : "lost"}`, d: spokes.map(wedge).join("") }));
}
