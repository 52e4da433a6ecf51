// Polls the node's state once a second while the page is visible, and passes the state to each panel.

import { request, hasToken, signIn } from "./api.js";
import { drawCharts, showTraffic } from "./charts.js";
import { showKeys } from "./keys.js";
import { showRing } from "./ring.js";
import { bar, byId, bytes, element, named, rate, show, showFacts, sum, visible, whole } from "./view.js";

/**
 * Behind a load balancer, responses can come from different nodes. The page keeps showing the same node until this
 * many consecutive responses have come from other nodes.
 */
const MAX_OTHER_NODE_RESPONSES = 10;

let shown = null;
let otherNodeResponses = 0;
let isPaused = false;

async function poll() {
    try {
        if (!isPaused && !document.hidden) update(await request(`api/state?ring=${shown?.ring ?? ""}`));
    } catch (error) {
        if (error.needsToken) return promptForToken(error);
        showStatus("offline", `${error.message} Retrying.`);
    }

    setTimeout(poll, 1000);
}

function update(state) {
    if (isPaused) return;
    const isOtherNode = shown && state.name !== shown.name;
    if (isOtherNode && ++otherNodeResponses < MAX_OTHER_NODE_RESPONSES) return;
    otherNodeResponses = 0;
    shown = { ...state, owners: state.owners ?? shown.owners };
    document.title = `${visible(shown.name)} · Pinyon`;
    show("name", visible(shown.name));
    showStatus(shown.status, shown.problem);
    for (const part of [showRing, showTraffic, showMemory, showKeys]) part(shown);
}

function showStatus(status, problem) {
    show("status", status);
    show("problem", problem ?? "");
    byId("status").className = `state ${status}`;
    byId("board").classList.toggle("outdated", status === "offline");
}

function showMemory({ groups }) {
    const total = counter => sum(groups.map(group => group[counter]));
    showFacts("memory",
        { used: bytes(total("bytes")), limit: bytes(total("budget")), entries: rate(total("entries")) });
    show("groups", ...groups.map(group => element("li", "",
        element("p", "title", named(group.name), " ", `${bytes(group.bytes)}, ${bytes(group.budget)} guaranteed`),
        bar(group.bytes / total("budget")),
        element("p", "note",
            `${whole(group.entries)} ${group.entries === 1 ? "entry" : "entries"}, ${whole(group.evicted)} evicted`))));
}

function promptForToken(error) {
    showStatus("locked", hasToken() ? error.message : null);
    lock(true);
    byId("token").focus();
}

function lock(isLocked) {
    byId("board").hidden = byId("pause").hidden = isLocked;
    byId("sign-in").hidden = !isLocked;
    byId("token").value = "";
}

byId("sign-in").addEventListener("submit", event => {
    event.preventDefault();
    signIn(byId("token").value.trim());
    lock(false);
    poll();
});

byId("pause").addEventListener("click", () => {
    isPaused = !isPaused;
    show("pause", isPaused ? "Resume" : "Pause");
    showStatus(isPaused ? "paused" : "connecting", shown?.problem);
});

// Use the system's color scheme until the user chooses a theme.
const systemIsDark = matchMedia("(prefers-color-scheme: dark)");
const theme = () => localStorage.getItem("pinyon-theme") ?? (systemIsDark.matches ? "dark" : "light");

function showTheme() {
    document.documentElement.dataset.theme = theme();
    byId("theme").ariaPressed = `${theme() === "dark"}`;
}

byId("theme").addEventListener("click", () => {
    localStorage.setItem("pinyon-theme", theme() === "dark" ? "light" : "dark");
    showTheme();
});

systemIsDark.addEventListener("change", showTheme);
addEventListener("resize", drawCharts);
showTheme();
poll();
