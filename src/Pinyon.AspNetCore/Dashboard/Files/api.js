// Calls the node that served this page.

const TOKEN = "pinyon-token";

export const storeToken = token => sessionStorage.setItem(TOKEN, token);
export const forgetToken = () => sessionStorage.removeItem(TOKEN);
export const hasToken = () => sessionStorage.getItem(TOKEN) !== null;

/**
 * Sends a request and returns the parsed JSON, if any. On failure, throws an error with a message for the user. Its
 * property isSignedOut says that the node does not know the user, and isForbidden that the user lacks a permission.
 */
export async function request(url, method = "GET") {
    const response = await fetch(url, {
        method,
        headers: {
            "Pinyon-Dashboard": "1", // Proves to the node that the request does not come from another web site.
            ...(hasToken() && { Authorization: `Bearer ${sessionStorage.getItem(TOKEN)}` }),
        },
        redirect: "manual",
        signal: AbortSignal.timeout(15_000),
    }).catch(throwNotResponding);
    if (response.ok) return response.status === 204 ? null : response.json().catch(throwNotResponding);
    if (response.type === "opaqueredirect") {
        throw Object.assign(new Error("Reload the page to sign in again."), { isSignedOut: true });
    }

    const { detail, code } = await problemOf(response).catch(throwNotResponding);
    throw Object.assign(new Error(detail?.trim() || `The node responded with status ${response.status}.`), {
        code,
        isSignedOut: response.status === 401,
        isForbidden: response.status === 403,
        needsToken: response.headers.get("WWW-Authenticate")?.startsWith("Bearer") ?? false,
    });
}

function throwNotResponding() {
    throw new Error("The node is not responding.");
}

async function problemOf(response) {
    const type = response.headers.get("Content-Type") ?? "";
    if (type.startsWith("application/problem+json")) return response.json();
    return type.startsWith("text/plain") ? { detail: await response.text() } : {};
}
