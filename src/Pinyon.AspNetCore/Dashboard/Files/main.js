// Polls the cluster's analysis and the node's state, and passes them to each panel.

import { showAnalysis } from "./analysis.js";
import { request } from "./api.js";
import { countRecentFailures, drawChart, RECENT_SECONDS, showTraffic } from "./charts.js";
import { Feed, isPaused, togglePause } from "./feed.js";
import { showKeyLists } from "./keys.js";
import { offerClusterGroups, offerNodeGroups } from "./lookup.js";
import { showRing } from "./ring.js";
import { lock, markSignedIn } from "./session.js";
import {
    bar, byId, bytes, counted, element, named, rate, show, showFacts, showStatus, sum, visible, whole,
} from "./view.js";

/**
 * Behind a load balancer, responses can come from different nodes. The page keeps showing the same node until this
 * many consecutive responses have come from other nodes.
 */
const MAX_OTHER_NODE_RESPONSES = 10;

let shown = null;
let otherNodeResponses = 0;
let lostMembers = [];

const stateFeed = new Feed({
    load: () => request(`api/state?ring=${shown?.ring ?? ""}`),
    show: showNode,
    showState: showNodeFeed,
    interval: 1000,
    patience: 3000,
});

// The node waits up to 5 seconds for silent members before it responds with an analysis.
const analysisFeed = new Feed({
    load: () => request("api/analysis"),
    show: showCluster,
    showState: showClusterFeed,
    interval: 3000,
    patience: 6000,
});

function showNode(state) {
    const isOtherNode = shown && state.name !== shown.name;
    if (isOtherNode && ++otherNodeResponses < MAX_OTHER_NODE_RESPONSES) return false;
    markSignedIn();
    otherNodeResponses = 0;
    shown = { ...state, owners: state.owners ?? shown.owners };
    document.title = `${visible(shown.name)} · Pinyon`;
    show("name", visible(shown.name));
    showRing(shown, lostMembers);
    for (const part of [showRole, showTraffic, showMemory, showNotices, offerNodeGroups]) part(shown);
    return true;
}

function showCluster(report) {
    markSignedIn();
    lostMembers = report.lost ?? [];
    if (shown) showRing(shown, lostMembers);
    for (const part of [showAnalysis, showKeyLists, offerClusterGroups]) part(report);
}

function showNodeFeed({ error, isStalled, isOutdated, ageNote }) {
    if (error?.isSignedOut || error?.isForbidden) return lock(error);
    const banner = error ? { text: error.message, isSevere: true } : describeWorstProblem();
    if (isPaused()) showStatus("paused", banner);
    else if (error) showStatus("offline", { text: `${error.message} Retrying.`, isSevere: true });
    else if (isStalled) showStatus("no reply", { text: "The node has not replied to the latest request yet." });
    else if (!shown || isOutdated) showStatus("connecting", banner);
    else showStatus(shown.status === "ready" && banner.isSevere ? "failing" : shown.status, banner);
    show("node-age", ageNote);
    byId("node").classList.toggle("outdated", isOutdated);
}

/** Returns the banner. The findings have the other problems. The count is separate, because it keeps changing. */
function describeWorstProblem() {
    const failures = countRecentFailures();
    const isSevere = failures > 0 || shown?.isFailing;
    const text = `${isSevere ? "Requests fail here." : ""} ${shown?.problem ?? ""}`.trim();
    return { text, isSevere, note: failures > 0 ? `${rate(failures)} failed in the last ${RECENT_SECONDS} s` : "" };
}

function showClusterFeed({ error, isOutdated, ageNote }) {
    if (error) show("gaps", `These figures are out of date. ${visible(error.message)}`);
    show("analysis-age", ageNote);

    // The analysis comes from the same node as the state, whose more frequent requests reveal an outage sooner.
    const isDoubtful = isOutdated || stateFeed.isOutdated;
    for (const id of ["findings-card", "overview"]) byId(id).classList.toggle("outdated", isDoubtful);
}

function showRole({ isClient }) {
    const role = isClient ? "client" : "node";
    byId("role").hidden = !isClient;
    byId("node").classList.toggle("client", isClient);
    show("node-title", `Members and this ${role}`);
    show("traffic-note", `Keys per second at this ${role}`);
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

/** Shows why dependency tracking has not cached results, keeps them only briefly, or has invalidated whole tables. */
function showNotices({ notices, shortLives }) {
    byId("notice-card").hidden = notices.length + shortLives.length === 0;
    const current = shortLives.map(({ database, tables, message }) => element("li", "finding",
        element("div", "",
            element("h3", "", "Short lives now"),
            element("p", "note", tables ? named(tables) : "All tables", " of ", named(database))),
        element("p", "message", visible(message))));
    show("notices", ...current, ...notices.map(({ effect, table, message, count }) => element("li", "finding",
        element("div", "",
            element("h3", "", effect[0].toUpperCase() + effect.slice(1).replaceAll("_", " ")),
            element("p", "note", ...table ? [named(table), ", "] : [], counted(count, "time"))),
        element("p", "message", visible(message)))));
}

byId("pause").addEventListener("click", () => {
    togglePause();
    show("pause", isPaused() ? "Resume" : "Pause");
    byId("main").classList.toggle("paused", isPaused());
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
addEventListener("resize", () => byId("traffic-chart") && drawChart());
showTheme();
stateFeed.start();
analysisFeed.start();
