// Signs the user in and out. A page belongs to one user: every change of user loads the page again, so that no panel,
// field or pending response can carry one user's keys over to the next.

import { forgetToken, hasToken, storeToken } from "./api.js";
import { stopFeeds } from "./feed.js";
import { byId, show, showStatus } from "./view.js";

let hasData = false;

/** Records that the page shows data that only its current user may see. */
export function markSignedIn() {
    hasData = true;
}

/** Ends the session after the node has refused a request with the given error. */
export function lock(error) {
    stopFeeds();

    // The new page is refused in turn, and says why. An application sends the browser to its own sign-in page.
    if (hasData) return startOver();

    showStatus("locked", { text: hasToken() || !error.needsToken ? error.message : "" });
    forgetToken();
    for (const id of ["pause", "sign-out", "node", "overview"]) byId(id).hidden = true;
    byId("sign-in").hidden = !error.needsToken;
    byId("token").focus();
}

function startOver() {
    stopFeeds();
    showStatus("connecting");
    show("main"); // The browser keeps the old page on the screen for as long as the node does not respond.
    for (const id of ["pause", "sign-out"]) byId(id).hidden = true;
    location.reload();
}

byId("sign-in").addEventListener("submit", event => {
    event.preventDefault();
    storeToken(byId("token").value.trim());
    startOver();
});

byId("sign-out").addEventListener("click", () => {
    forgetToken();
    startOver();
});

byId("sign-out").hidden = !hasToken();
