// Requests to the node that served this page.

const TOKEN = "pinyon-token";

export const signIn = token => sessionStorage.setItem(TOKEN, token);
export const hasToken = () => sessionStorage.getItem(TOKEN) !== null;

/** Returns the answer's JSON, or throws an error whose message is for the user. */
export async function ask(path, query, method = "GET") {
    const answer = await fetch(`api/${path}?${new URLSearchParams(query)}`, {
        method,
        headers: hasToken() ? { Authorization: `Bearer ${sessionStorage.getItem(TOKEN)}` } : {},
        redirect: "manual",
        signal: AbortSignal.timeout(15_000),
    }).catch(() => { throw new Error("The node does not answer."); });
    if (answer.ok) return answer.json();
    if (answer.type === "opaqueredirect") throw new Error("Reload the page to sign in again.");

    const isText = answer.headers.get("Content-Type")?.startsWith("text/plain");
    const fault = new Error(isText ? await answer.text() : `The node answers with status ${answer.status}.`);
    fault.needsToken = answer.headers.get("WWW-Authenticate")?.startsWith("Bearer") ?? false;
    throw fault;
}
