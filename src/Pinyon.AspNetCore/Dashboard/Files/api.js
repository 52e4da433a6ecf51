// Calls the dashboard API of the node that served this page.

const TOKEN = "pinyon-token";

export const signIn = token => sessionStorage.setItem(TOKEN, token);
export const hasToken = () => sessionStorage.getItem(TOKEN) !== null;

/** Sends an API request and returns the parsed JSON. On failure, throws an error with a message for the user. */
export async function request(path, query, method = "GET") {
    const response = await fetch(`api/${path}?${new URLSearchParams(query)}`, {
        method,
        headers: {
            "Pinyon-Dashboard": "1", // Proves to the node that the request does not come from another web site.
            ...(hasToken() && { Authorization: `Bearer ${sessionStorage.getItem(TOKEN)}` }),
        },
        redirect: "manual",
        signal: AbortSignal.timeout(15_000),
    }).catch(() => { throw new Error("The node is not responding."); });
    if (response.ok) return response.json();
    if (response.type === "opaqueredirect") throw new Error("Reload the page to sign in again.");

    const isText = response.headers.get("Content-Type")?.startsWith("text/plain");
    const error = new Error(isText ? await response.text() : `The node responded with status ${response.status}.`);
    error.needsToken = response.headers.get("WWW-Authenticate")?.startsWith("Bearer") ?? false;
    throw error;
}
