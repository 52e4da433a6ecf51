// Shows the analysis of the whole cluster: findings, totals, misses by cause, key patterns and clients.

import {
    bar, byId, bytes, counted, duration, element, milliseconds, named, percent, rate, show, showPanel, sum, visible,
} from "./view.js";

// How many findings the style sheet shows at first. It also hides the next steps of those that concern keys.
const BRIEF_FINDINGS = 3;

const CAUSES = [
    { field: "expired", label: "expired", tone: "tone-2" },
    { field: "evicted", label: "evicted", tone: "tone-4" },
    { field: "deleted", label: "deleted", tone: "tone-5" },
    { field: "invalidated", label: "invalidated", tone: "tone-3" },
    { field: "dropped", label: "dropped", tone: "tone-7" },
    { field: "ownerChanged", label: "owner changed", tone: "tone-6" },
    { field: "noRecord", label: "no record", tone: "tone-none" },
];

// The causes that only an outage has, and that are listed only when they occur.
const OUTAGE_NOTES = {
    dropped: "“Dropped” entries were discarded after an outage, because a delete could not be ruled out.",
    ownerChanged: "“Owner changed” means that the key’s owner failed, and that the new or restarted one had no copy.",
};

const estimate = (text, isEstimated = true) => isEstimated && text !== "–" ? `≈${text}` : text;
const totalOf = misses => sum(Object.values(misses));
const number = (...children) => element("td", "number", ...children);
const concernsKeys = ({ code, group }) => group && code !== "origin";
const countFailedReads = ({ failedReads, failedMisses = 0 }) => failedReads + failedMisses; // An older node has none.
const rowHead = (...children) => Object.assign(element("th", "", ...children), { scope: "row" });

export function showAnalysis(report) {
    const parts = [showScope, showFindings, showTotals, showOrigins, showMisses, showPatterns, showAudit, showClients];
    for (const part of parts) part(report);
}

function showScope({ members, dotnetClients, missingMembers, missingDotnetClients, windowSeconds }) {
    const clients = dotnetClients > 0 ? ` and ${counted(dotnetClients, ".NET client")}` : "";
    const sources = `From ${counted(members, "member")}${clients}`;
    show("scope", `${sources} · last ${windowSeconds} s · ≈ marks an estimate`);
    const missing = missingMembers.map(visible);
    if (missingDotnetClients > 0) missing.push(counted(missingDotnetClients, ".NET client"));
    show("gaps", missing.length > 0 ? `These figures are incomplete: ${missing.join(", ")} did not reply.` : "");
}

/** Shows the findings at the top of the page. Without findings, one line of the analysis says so. */
function showFindings(report) {
    const rows = report.findings.map(({ code, group, message, nextStep, severe }) => element("li",
        `finding ${concernsKeys({ code, group }) ? "of-keys" : ""} ${severe ? "severe" : ""}`,
        element("div", "",
            element("h3", "", code[0].toUpperCase() + code.slice(1).replaceAll("_", " ")),
            " ",
            group ? element("span", "note", "in ", named(group)) : ""),
        element("div", "",
            element("p", "message", visible(message)),
            element("p", "next", visible(nextStep)))));
    show("findings", ...rows);
    show("findings-title", counted(rows.length, "finding"));
    byId("findings-card").hidden = rows.length === 0;
    byId("findings-toggle").hidden = rows.length <= BRIEF_FINDINGS && !report.findings.some(concernsKeys);

    const { title, note, isCalm } = describeNoFindings(report);
    show("no-findings-title", title);
    show("no-findings-note", note);
    byId("no-findings").classList.toggle("calm", isCalm);
    byId("no-findings").hidden = rows.length > 0;
}

function describeNoFindings({ members, missingMembers, traffic }) {
    if (members === 0) return { title: "Findings", note: "No member replied", isCalm: false };
    if (missingMembers.length > 0) return { title: "No findings", note: "At the members that replied", isCalm: false };
    if (countFailedReads(traffic)) return { title: "No findings", note: "But reads failed recently", isCalm: false };
    const note = traffic.reads > 0 ? "The causes of misses are below" : "No recent reads";
    return { title: "No findings", note, isCalm: true };
}

function showAudit({ groups }) {
    const unaudited = groups.filter(group => !group.audited).map(group => visible(group.name));
    const names = unaudited.length > 3 ? counted(unaudited.length, "group") : unaudited.join(", ");
    show("audit", names && `The audit for stale values is off in ${names}. Set a group's audit-ratio to turn it on.`);
}

function showTotals({ traffic, requestLatency, loadLatency }) {
    const { reads, hits, loads, failedLoads = 0, avoidedLoads, savedLoadMs, estimated } = traffic;
    const failed = (count, what) => count > 0 ? `${estimate(counted(count, what), estimated)} failed` : "";
    const noLoads = failedLoads > 0 ? "No load succeeded" : "No recent loads";
    const hasFigures = [reads, loads, failedLoads, requestLatency, loadLatency].some(Boolean);
    byId("totals").hidden = !hasFigures;
    byId("no-totals").hidden = hasFigures;
    showFigure("ratio", estimate(percent(hits / reads), estimated),
        reads > 0 ? `of ${counted(reads, "read")}, including L1` : "No recent reads");
    show("failed-reads", failed(countFailedReads(traffic), "read"));
    showFigure("avoided", estimate(percent(avoidedLoads / (avoidedLoads + loads + failedLoads)), estimated),
        loads > 0 ? `${counted(loads, "load")} succeeded` : noLoads);
    show("failed-loads", failed(failedLoads, "load"));
    showFigure("saved", estimate(milliseconds(savedLoadMs)),
        savedLoadMs >= 0 ? `by ${counted(avoidedLoads, "avoided load")}` : "The load time is unknown");
    showLatency("request-latency", requestLatency, "No request had to wait", " · without local hits");
    showLatency("load-latency", loadLatency, noLoads);
}

function showOrigins({ groups, windowSeconds }) {
    const loading = groups.filter(group => group.origin);
    byId("origin-card").hidden = loading.length === 0;
    showPanel("origins", false, `Last ${windowSeconds} s`);
    show("origins", ...loading.map(({ name, origin, traffic }) => {
        const count = value => estimate(rate(value), traffic.estimated && value > 0);
        const failures = value => number(element("span", value > 0 ? "severe" : "", count(value)));
        return element("tr", "",
            rowHead(named(name), " ", named(origin.name ?? "", "note")),
            number(count(traffic.loads)),
            failures(traffic.failedLoads),
            number(milliseconds(origin.latency?.p50Ms)),
            failures(countFailedReads(traffic)),
            ...[origin.staleAnswers, origin.notModified, origin.notFound].map(value => number(count(value))),
            number(origin.bytes > 0 ? estimate(bytes(origin.bytes), traffic.estimated) : "–"));
    }));
}

function showLatency(id, latency, emptyText, remark = "") {
    const note = latency ? `median · p99 ${milliseconds(latency.p99Ms)}${remark}` : emptyText;
    showFigure(id, milliseconds(latency?.p50Ms), note);
}

function showFigure(id, value, note) {
    show(id, value);
    show(`${id}-note`, note);
}

function showMisses({ traffic: { misses, estimated }, historySeconds }) {
    const total = totalOf(misses);
    const note = total > 0 ? estimate(counted(total, "miss", "misses"), estimated) : "No recent misses";
    showPanel("misses", total === 0, note);
    show("miss-bar", causeBar(misses, total));
    const listed = CAUSES.filter(({ field }) => misses[field] > 0 || !(field in OUTAGE_NOTES));
    show("causes", ...listed.map(({ field, label, tone }) =>
        element("div", tone, element("dt", "", label), element("dd", "", percent(misses[field] / total)))));
    show("history", `The history of removals reaches back ${duration(historySeconds)}. `
        + "“No record” means that the key’s owner knows no removal in that time. "
        + listed.map(({ field }) => OUTAGE_NOTES[field] ?? "").filter(Boolean).join(" "));
}

/** Returns a bar in which the misses of each cause fill their share of the total. */
function causeBar(misses, total) {
    const causes = CAUSES.filter(({ field }) => misses[field] > 0);
    const stack = element("div", "bar stack", ...causes.map(({ field, tone }) => {
        const part = element("div", tone);
        part.style.width = `${100 * misses[field] / total}%`;
        return part;
    }));
    const label = causes.map(({ field, label }) => `${rate(misses[field])} ${label}`).join(", ") || "No misses";
    return Object.assign(stack, { role: "img", ariaLabel: label, title: label });
}

function showPatterns({ groups }) {
    const rows = groups.flatMap(group => group.patterns.map(pattern => ({ ...pattern, group })));
    const totalBytes = sum(rows.map(row => row.bytes));
    rows.sort((a, b) => totalOf(b.traffic.misses) - totalOf(a.traffic.misses) || b.bytes - a.bytes);
    show("patterns", ...rows.map(row => patternRow(row, totalBytes)));
    const note = rows.length > 0 ? "By misses, then by memory, which includes replicas" : "No keys yet";
    showPanel("patterns", rows.length === 0, note);
}

function patternRow(row, totalBytes) {
    const { group, traffic: { reads, hits, misses, savedLoadMs, estimated } } = row;
    const failedReads = countFailedReads(row.traffic);
    const mainCause = CAUSES.reduce((a, b) => misses[b.field] > misses[a.field] ? b : a);
    const audits = row.audits > 0 ? `${rate(row.staleAudits)} of ${rate(row.audits)}` : "–";
    return element("tr", "",
        rowHead(row.pattern === "*" ? "other keys" : named(row.pattern, "key"), " ", named(group.name, "note")),
        element("td", "", element("div", "gauge misses", causeBar(misses, reads),
            element("span", "number", estimate(rate(totalOf(misses)), estimated)),
            element("span", "note", totalOf(misses) > 0 ? mainCause.label : ""))),
        number(estimate(percent(hits / reads), estimated)),
        number(estimate(rate(reads), estimated),
            failedReads > 0 ? element("p", "severe", `${estimate(rate(failedReads), estimated)} failed`) : ""),
        element("td", "", element("div", "gauge", bar(row.bytes / totalBytes),
            estimate(bytes(row.bytes), group.memoryEstimated))),
        number(estimate(rate(row.entries), group.memoryEstimated)),
        number(estimate(percent(row.neverReadRatio))),
        number(milliseconds(row.loadMs)),
        number(estimate(milliseconds(savedLoadMs))),
        number(group.audited
            ? element("span", row.staleAudits > 0 ? "state" : "", audits)
            : element("span", "note", "audit off")));
}

function showClients({ clients, seesNodes }) {
    byId("client-card").hidden = !seesNodes;
    const total = sum(clients.map(client => client.requests));
    showPanel("clients", clients.length === 0, clients.length > 0 ? "By token, name or address" : "No recent requests");
    show("clients", ...clients.map(({ name, protocol, requests, bytesReceived, bytesSent }) => element("tr", "",
        rowHead(name === "*" ? "other clients" : named(name), " ", named(protocol, "note")),
        element("td", "", element("div", "gauge", bar(requests / total), rate(requests))),
        number(bytes(bytesReceived)),
        number(bytes(bytesSent)))));
}

byId("findings-toggle").addEventListener("click", () => {
    const isBrief = byId("findings-card").classList.toggle("brief");
    byId("findings-toggle").ariaExpanded = `${!isBrief}`;
    show("findings-toggle", isBrief ? "Show all, with next steps" : "Show less");
});
