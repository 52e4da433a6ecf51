// Polls the cluster's analysis and the node's state while the page is visible, and passes them to each panel.

import { showAnalysis } from "./analysis.js";
import { request, hasToken, signIn } from "./api.js";
import { drawChart, showTraffic } from "./charts.js";
import { showKeyLists, showLookup } from "./keys.js";
import { showRing } from "./ring.js";
import { bar, byId, bytes, counted, element, named, rate, show, showFacts, sum, visible, whole } from "./view.js";

/**
 * Behind a load balancer, responses can come from different nodes. The page keeps showing the same node until this
 * many consecutive responses have come from other nodes.
 */
const MAX_OTHER_NODE_RESPONSES = 10;

let shown = null;
let otherNodeResponses = 0;
let isPaused = false;
let isLocked = false;

/** Runs a refresh, and repeats it the given time after it has ended. */
async function poll(refresh, milliseconds, showError) {
    try {
        if (!isPaused && !isLocked && !document.hidden) await refresh();
    } catch (error) {
        showError(error);
    }

    setTimeout(() => poll(refresh, milliseconds, showError), isLocked ? 200 : milliseconds);
}

async function refreshAnalysis() {
    const report = await request("api/analysis");
    if (isPaused) return;
    markAnalysisOutdated(false);
    showAnalysis(report);
    showKeyLists(report);
}

function showAnalysisError(error) {
    if (error.needsToken) return;
    markAnalysisOutdated(true);
    show("gaps", `These figures are out of date. ${error.message}`);
}

function markAnalysisOutdated(isOutdated) {
    for (const id of ["findings-card", "overview"]) byId(id).classList.toggle("outdated", isOutdated);
}

function showStateError(error) {
    if (error.needsToken) promptForToken(error);
    else showStatus("offline", `${error.message} Retrying.`);
}

async function refreshState() {
    const state = await request(`api/state?ring=${shown?.ring ?? ""}`);
    if (isPaused) return;
    const isOtherNode = shown && state.name !== shown.name;
    if (isOtherNode && ++otherNodeResponses < MAX_OTHER_NODE_RESPONSES) return;
    otherNodeResponses = 0;
    shown = { ...state, owners: state.owners ?? shown.owners };
    document.title = `${visible(shown.name)} · Pinyon`;
    show("name", visible(shown.name));
    showStatus(shown.status, shown.problem);
    for (const part of [showRole, showRing, showTraffic, showMemory, showNotices, showLookup]) part(shown);
}

function showRole({ isClient }) {
    const role = isClient ? "client" : "node";
    byId("role").hidden = !isClient;
    byId("node").classList.toggle("client", isClient);
    show("node-title", `Members and this ${role}`);
    show("traffic-note", `Keys per second at this ${role}`);
}

function showStatus(status, problem) {
    show("status", status);
    show("problem", problem ?? "");
    byId("status").className = `state ${status}`;
    byId("node").classList.toggle("outdated", status === "offline");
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

/** Shows why dependency tracking has not cached results, or has invalidated whole tables. */
function showNotices({ notices }) {
    byId("notice-card").hidden = notices.length === 0;
    show("notices", ...notices.map(({ effect, table, message, count }) => element("li", "finding",
        element("div", "",
            element("h3", "", effect[0].toUpperCase() + effect.slice(1).replaceAll("_", " ")),
            element("p", "note", ...table ? [named(table), ", "] : [], counted(count, "time"))),
        element("p", "message", visible(message)))));
}

function promptForToken(error) {
    showStatus("locked", hasToken() ? error.message : null);
    lock(true);
    byId("token").focus();
}

function lock(locks) {
    isLocked = locks;
    byId("pause").hidden = isLocked;
    byId("sign-in").hidden = !isLocked;
    byId("token").value = "";
}

byId("sign-in").addEventListener("submit", event => {
    event.preventDefault();
    signIn(byId("token").value.trim());
    lock(false);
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
addEventListener("resize", drawChart);
showTheme();
poll(refreshState, 1000, showStateError);
poll(refreshAnalysis, 3000, showAnalysisError);
