// Calls the node that served this page.

const TOKEN = "pinyon-token";

export const signIn = token => sessionStorage.setItem(TOKEN, token);
export const hasToken = () => sessionStorage.getItem(TOKEN) !== null;

/** Sends a request and returns the parsed JSON, if any. On failure, throws an error with a message for the user. */
export async function request(url, method = "GET") {
    const response = await fetch(url, {
        method,
        headers: {
            "Pinyon-Dashboard": "1", // Proves to the node that the request does not come from another web site.
            ...(hasToken() && { Authorization: `Bearer ${sessionStorage.getItem(TOKEN)}` }),
        },
        redirect: "manual",
        signal: AbortSignal.timeout(15_000),
    }).catch(() => { throw new Error("The node is not responding."); });
    if (response.ok) return response.status === 204 ? null : response.json();
    if (response.type === "opaqueredirect") throw new Error("Reload the page to sign in again.");

    const { detail, code } = await problemOf(response);
    const error = new Error(detail ?? `The node responded with status ${response.status}.`);
    error.code = code;
    error.needsToken = response.headers.get("WWW-Authenticate")?.startsWith("Bearer") ?? false;
    throw error;
}

async function problemOf(response) {
    const type = response.headers.get("Content-Type") ?? "";
    if (type.startsWith("application/problem+json")) return response.json();
    return type.startsWith("text/plain") ? { detail: await response.text() } : {};
}
