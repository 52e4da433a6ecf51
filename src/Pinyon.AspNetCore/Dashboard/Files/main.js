// Asks the node for its state once a second while the page is visible, and hands it to the parts of the page.

import { ask, hasToken, signIn } from "./api.js";
import { drawCharts, showTraffic } from "./charts.js";
import { showKeys } from "./keys.js";
import { showRing } from "./ring.js";
import { bar, byId, bytes, element, named, rate, show, showFacts, sum, visible, whole } from "./view.js";

/** Behind a load balancer, the page stays with its node until so many answers in a row came from others. */
const MOST_OTHERS = 10;

let shown = null;
let others = 0;
let isPaused = false;

async function poll() {
    try {
        if (!isPaused && !document.hidden) take(await ask("state", { ring: shown?.ring ?? "" }));
    } catch (fault) {
        if (fault.needsToken) return askForToken(fault);
        showStatus("offline", `${fault.message} Trying again.`);
    }

    setTimeout(poll, 1000);
}

function take(state) {
    if (isPaused || (shown && state.name !== shown.name && ++others < MOST_OTHERS)) return;
    others = 0;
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
        element("p", "title", named(group.name), " ", `${bytes(group.bytes)} of ${bytes(group.budget)}`),
        bar(group.bytes / group.budget),
        element("p", "note",
            `${whole(group.entries)} ${group.entries === 1 ? "entry" : "entries"}, ${whole(group.evicted)} evicted`))));
}

function askForToken(fault) {
    showStatus("locked", hasToken() ? fault.message : null);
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

// The theme follows the system until the user chooses one.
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
