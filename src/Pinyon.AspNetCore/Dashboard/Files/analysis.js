// Shows the analysis of the whole cluster: findings, totals, misses by cause, key patterns and clients.

import {
    bar, byId, bytes, counted, duration, element, milliseconds, named, percent, rate, show, sum, visible,
} from "./view.js";

const CAUSES = [
    { field: "expired", label: "expired", tone: "tone-2" },
    { field: "evicted", label: "evicted", tone: "tone-4" },
    { field: "deleted", label: "deleted", tone: "tone-5" },
    { field: "invalidated", label: "invalidated", tone: "tone-3" },
    { field: "noRecord", label: "no record", tone: "tone-none" },
];

const estimate = (text, isEstimated = true) => isEstimated && text !== "–" ? `≈${text}` : text;
const totalOf = misses => sum(Object.values(misses));
const number = (...children) => element("td", "number", ...children);
const rowHead = (...children) => Object.assign(element("th", "", ...children), { scope: "row" });

export function showAnalysis(report) {
    for (const part of [showScope, showFindings, showTotals, showMisses, showPatterns, showClients]) part(report);
}

function showScope({ members, dotnetClients, missingMembers, missingDotnetClients, windowSeconds }) {
    const clients = dotnetClients > 0 ? ` and ${counted(dotnetClients, ".NET client")}` : "";
    show("scope", `${counted(members, "member")}${clients} · last ${windowSeconds} s · ≈ marks an estimate`);
    const missing = missingMembers.map(visible);
    if (missingDotnetClients > 0) missing.push(counted(missingDotnetClients, ".NET client"));
    show("gaps", missing.length > 0 ? `These figures are incomplete: ${missing.join(", ")} did not reply.` : "");
}

function showFindings(report) {
    const rows = report.findings.map(({ code, group, message, nextStep }) => element("li", "finding",
        element("div", "",
            element("h3", "", code[0].toUpperCase() + code.slice(1).replaceAll("_", " ")),
            group ? element("p", "note", "in ", named(group)) : ""),
        element("div", "",
            element("p", "message", visible(message)),
            element("p", "next", visible(nextStep)))));
    show("findings", ...rows.length > 0 ? rows : [describeNoFindings(report)]);

    const unaudited = report.groups.filter(group => !group.audited).map(group => visible(group.name));
    const names = unaudited.length > 3 ? counted(unaudited.length, "group") : unaudited.join(", ");
    show("audit", names && `The audit for stale values is off in ${names}. Set a group's audit-ratio to turn it on.`);
}

function describeNoFindings({ members, missingMembers, traffic }) {
    if (members === 0) return element("li", "", "No member replied, so there is nothing to analyze.");
    if (missingMembers.length > 0) return element("li", "", "No findings at the members that replied.");
    return element("li", "calm", element("h3", "", "No findings"),
        element("p", "next", traffic.reads > 0 ? "Nothing in the recent reads stands out." : "No recent reads."));
}

function showTotals({ traffic, requestLatency, loadLatency }) {
    const { reads, hits, loads, avoidedLoads, savedLoadMs, estimated } = traffic;
    showFigure("ratio", estimate(percent(hits / reads), estimated),
        reads > 0 ? `of ${counted(reads, "read")}, including L1` : "No recent reads");
    showFigure("avoided", estimate(percent(avoidedLoads / reads), estimated),
        loads > 0 ? `${counted(loads, "load")} reached the origin` : "No loads seen, so only hits count");
    showFigure("saved", estimate(milliseconds(savedLoadMs)),
        savedLoadMs >= 0 ? `by ${counted(avoidedLoads, "avoided load")}` : "The load time is unknown");
    showLatency("request-latency", requestLatency, "No request had to wait", " · without local hits");
    showLatency("load-latency", loadLatency, "No recent loads");
}

function showLatency(id, latency, emptyText, remark = "") {
    const note = latency ? `median · p99 ${milliseconds(latency.p99Ms)}${remark}` : emptyText;
    showFigure(id, milliseconds(latency?.p50Ms), note);
}

function showFigure(id, value, note) {
    show(id, value);
    show(`${id}-note`, note);
}

function showMisses({ traffic: { reads, misses, estimated }, historySeconds }) {
    const total = totalOf(misses);
    show("miss-count", total > 0 ? estimate(counted(total, "miss", "misses"), estimated) : "No recent misses");
    show("miss-bar", causeBar(misses, total));
    show("causes", ...CAUSES.map(({ field, label, tone }) =>
        element("div", tone, element("dt", "", label), element("dd", "", percent(misses[field] / total)))));
    show("gain-lifetime", estimate(percent(misses.expired / reads), estimated));
    show("gain-memory", estimate(percent(misses.evicted / reads), estimated));
    show("history", `The history of removals reaches back ${duration(historySeconds)}. `
        + "“No record” means that the key was not cached in that time.");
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
    showTable("patterns", rows.sort((a, b) => b.bytes - a.bytes).map(row => patternRow(row, totalBytes)));
}

function patternRow(row, totalBytes) {
    const { group, traffic: { reads, hits, misses, savedLoadMs, estimated } } = row;
    const mainCause = CAUSES.reduce((a, b) => misses[b.field] > misses[a.field] ? b : a);
    const audits = row.audits > 0 ? `${rate(row.staleAudits)} of ${rate(row.audits)}` : "–";
    return element("tr", "",
        rowHead(row.pattern === "*" ? "other keys" : named(row.pattern, "key"), " ", named(group.name, "note")),
        number(estimate(percent(hits / reads), estimated)),
        number(estimate(rate(reads), estimated)),
        element("td", "", element("div", "gauge", causeBar(misses, reads),
            element("span", "note", totalOf(misses) > 0 ? mainCause.label : "none"))),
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
    showTable("clients", clients.map(({ name, protocol, requests, bytesReceived, bytesSent }) => element("tr", "",
        rowHead(name === "*" ? "other clients" : named(name), " ", named(protocol, "note")),
        element("td", "", element("div", "gauge", bar(requests / total), rate(requests))),
        number(bytes(bytesReceived)),
        number(bytes(bytesSent)))));
}

/** Fills a table body. Without rows, the sentence that follows the table replaces it. */
function showTable(id, rows) {
    show(id, ...rows);
    byId(id).closest(".scroll").hidden = rows.length === 0;
    byId(`${id}-empty`).hidden = rows.length > 0;
}
