// Draws this node's traffic chart. The node reports only totals, so rates and history are computed here.

import { isUp } from "./ring.js";
import { byId, duration, rate, shape, short, show, sum } from "./view.js";

// The possible time ranges of a chart, in seconds. The shortest range that covers the history is drawn.
const SPANS = [60, 120, 300, 600];
// If two samples are further apart than this many seconds, the curves show a gap between them.
const MAX_SAMPLE_GAP = 20;
const LABEL_WIDTH = 52;
const TONES = { reads: "tone-0", writes: "tone-3", loads: "tone-2", failed: "tone-bad" };
const COUNTERS = Object.keys(TONES);

/** For how long after a failed request the page says that requests fail. */
export const RECENT_SECONDS = 10;

let last = null;
let history = [];

export function showTraffic({ name, seconds, groups, members }) {
    const totalOf = counter => sum(groups.map(group => group[counter]));
    const totals = Object.fromEntries(COUNTERS.map(counter => [counter, totalOf(counter)]));
    record({ name, seconds, up: members.filter(isUp).length, ...totals });
    const now = history.at(-1) ?? {};
    for (const counter of COUNTERS) show(counter, rate(now[counter]));
    byId("failed").classList.toggle("severe", now.failed > 0);
    drawChart();
}

export const countRecentFailures = () =>
    sum(history.filter(point => last.seconds - point.seconds < RECENT_SECONDS).map(point => point.failures));

function record(next) {
    const isSameProcess = last?.name === next.name && ["seconds", ...COUNTERS].every(key => next[key] >= last[key]);
    if (isSameProcess) {
        const step = next.seconds - last.seconds;
        const rates = Object.fromEntries(COUNTERS.map(counter =>
            [counter, step > MAX_SAMPLE_GAP ? NaN : (next[counter] - last[counter]) / step]));
        const failures = step > RECENT_SECONDS ? 0 : next.failed - last.failed;
        history.push({ seconds: next.seconds, change: next.up - last.up, failures, ...rates });
    }

    history = history.filter(point => isSameProcess && next.seconds - point.seconds <= SPANS.at(-1));
    last = next;
}

const labelOf = ({ change }) => `${change > 0 ? "+" : "−"}${Math.abs(change)} node${Math.abs(change) > 1 ? "s" : ""}`;
const valuesOf = series => history.map(point => point[series]).filter(Number.isFinite);

export function drawChart() {
    const highest = Math.max(10, ...COUNTERS.flatMap(valuesOf));
    const top = [1, 1.5, 2, 3, 4, 6, 8, 10].map(n => n * 10 ** Math.floor(Math.log10(highest))).find(n => n >= highest);
    const { width, height } = byId("traffic-chart").getBoundingClientRect();
    const left = 38, bottom = height - 20;
    const ageOf = point => last.seconds - point.seconds;
    const span = SPANS.find(seconds => history.every(point => ageOf(point) <= seconds));
    const x = point => (width - (width - left) * ageOf(point) / span).toFixed(1);
    const y = value => bottom - (bottom - 18) * value / top;

    const scale = [0, top / 2, top].flatMap(value => [
        shape("path", { class: "rule", d: `M${left} ${y(value)}H${width}` }),
        shape("text", { x: left - 8, y: y(value) + 4, "text-anchor": "end" }, short(value)),
    ]);
    const drawn = Object.entries(TONES).filter(([series]) => series !== "failed" || valuesOf(series).some(Boolean));
    const curves = drawn.flatMap(([series, tone]) => runsOf(series).flatMap(run => {
        const d = `M${run.map(point => `${x(point)} ${y(point[series]).toFixed(1)}`).join(" ")}h0`;
        return [
            shape("path", { class: `area ${tone}`, d: `${d}V${bottom}H${x(run[0])}z` }),
            shape("path", { class: `curve ${tone}`, d }),
        ];
    }));
    const changes = history.filter(point => point.change !== 0).flatMap((point, i, all) => [
        shape("path", { class: "change", d: `M${x(point)} 14V${bottom}` }),
        shape("text", { x: x(point), y: 10, "text-anchor": "end" },
            i > 0 && x(point) - x(all[i - 1]) < LABEL_WIDTH ? "" : labelOf(point)),
    ]);
    show("traffic-chart", ...scale, ...changes, ...curves,
        shape("text", { x: left, y: height - 2 }, `${duration(span)} ago`),
        shape("text", { x: width, y: height - 2, "text-anchor": "end" }, "now"));

    const ranges = COUNTERS.map(series =>
        `${series} from ${short(Math.min(...valuesOf(series)))} to ${short(Math.max(...valuesOf(series)))}`);
    byId("traffic-chart").ariaLabel =
        curves.length > 0 ? `Last ${duration(span)}: ${ranges.join(", ")}` : "No data yet";
}

/** Splits the history into runs of consecutive samples in which the series has a value. */
function runsOf(series) {
    const runs = [[]];
    for (const point of history) {
        if (Number.isFinite(point[series])) runs.at(-1).push(point);
        else runs.push([]);
    }

    return runs.filter(run => run.length > 0);
}
