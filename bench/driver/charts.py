"""Draws SVG charts. Each chart has its own background, so it is readable on any page and in either color scheme."""

import math
import textwrap
from html import escape

WIDTH = 760
STYLE = """
text { font: 13px system-ui, sans-serif; fill: #1f2328 } .title { font-size: 15px; font-weight: 600 }
.group { font-weight: 600 } .card { fill: #fff; stroke: #d1d9e0 } .grid { stroke: #d1d9e0 }
.pinyon { fill: #2f9e6e } .other { fill: #8c959f }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } .card { fill: #0d1117; stroke: #3d444d } .grid { stroke: #3d444d }
}
"""
GRID_WIDTH = 830
GRID_STYLE = """
text { font-size: 12px } .group { font-size: 14px } .note { fill: #59636e } .result { font-size: 10px }
.win { fill: #8fdcb0 } .tie { fill: #b6d7fb } .loss { fill: #ffbf8a } .other { fill: #d1d9e0 }
.track { opacity: 0.25 }
@media (prefers-color-scheme: dark) {
  .note { fill: #9198a1 } .win { fill: #1a6b41 } .tie { fill: #1f4b85 } .loss { fill: #96460f }
  .other { fill: #3d444d }
}
"""
LINE_STYLES = (("#3b8eea", "none"), ("#2f9e6e", "7 3"), ("#e0762f", "2 3"))


def bar_chart(title, groups, format_value):
    """Draws {group: {label: value}} as horizontal bars. Each group has its own scale, which includes zero."""
    left, width = 215, 440
    shapes, y = [], 42
    for group, bars in groups.items():
        if len(groups) > 1:
            shapes.append(text(16, y + 18, group, 'class="group"'))
            y += 26
        lowest, highest = min(0, *bars.values()), max(0, *bars.values())
        scale = width / ((highest - lowest) or 1)
        for label, value in bars.items():
            x, length = left + (min(value, 0) - lowest) * scale, max(abs(value) * scale, 1)
            kind = "pinyon" if label.startswith("Pinyon") else "other"
            shapes.append(text(left - 10, y + 14, label, 'text-anchor="end"'))
            shapes.append(f'<rect class="{kind}" x="{x:.1f}" y="{y + 1}" width="{length:.1f}" height="17" rx="2"/>')
            shapes.append(text(x + length + 6, y + 14, format_value(value)))
            y += 22
    return document(title, y + 14, shapes)


def grid_chart(title, panels, footnote):
    """Draws panels of bars with one row per cache and one column per measure. Each column has its own scale.

    A panel is (heading, note, {measure: {cache: (value, formatted value, result or None)}}).
    """
    left, right, gap = 164, GRID_WIDTH - 16, 6
    shapes, y = [], 40
    for heading, note, columns in panels:
        shapes.append(f'<path class="grid" d="M16 {y}H{right}"/>')
        shapes.append(text(16, y + 22, heading, 'class="group"'))
        shapes.append(text(16, y + 39, note, 'class="note"'))
        width = (right - left + gap) / len(columns) - gap
        title_lines = {measure: [line for part in measure.split(": ") for line in textwrap.wrap(part, int(width / 7))]
                       for measure in columns}
        top = y + 52 + 14 * max(map(len, title_lines.values()))
        caches = dict.fromkeys(cache for bars in columns.values() for cache in bars)
        row_tops = {cache: top + 22 * index for index, cache in enumerate(caches)}
        shapes += [text(16, row_top + 14, cache) for cache, row_top in row_tops.items()]
        for index, (measure, bars) in enumerate(columns.items()):
            x = left + index * (width + gap)
            for lines_below, line in enumerate(reversed(title_lines[measure])):
                shapes.append(text(x, top - 6 - 14 * lines_below, line))
            highest = max(value for value, _, _ in bars.values()) or 1
            for cache, (value, label, result) in bars.items():
                shapes += labeled_bar(x, row_tops[cache], width, value / highest, label, result)
        y = top + 22 * len(caches) + 9
    shapes.append(text(16, y + 10, footnote, 'class="note"'))
    return document(title, y + 24, shapes, GRID_WIDTH, STYLE + GRID_STYLE)


def labeled_bar(x, y, width, share, label, result):
    """Returns the shapes of a bar that fills `share` of `width`, with its figure and its result on top."""
    shapes = [f'<rect class="{kind}" x="{x:.1f}" y="{y}" width="{length:.1f}" height="19" rx="2"/>'
              for kind, length in ((f"{result or 'other'} track", width), (result or "other", width * share))]
    shapes.append(text(x + 4, y + 14, label))
    if result:
        shapes.append(text(x + width - 4, y + 14, result, 'class="result" text-anchor="end"'))
    return shapes


def latency_chart(title, x_label, series):
    """Draws {label: [(time, latency)]}, both in seconds, as lines on a logarithmic latency axis."""
    left, top, width, height = 70, 70, 660, 200
    times = [time for points in series.values() for time, _ in points]
    first, last = math.floor(min(times)), math.ceil(max(times))
    ticks = ("1 ms", "10 ms", "100 ms", "1 s", "10 s")

    def x(time):
        return left + (time - first) / (last - first) * width

    def y(latency):
        return top + height - math.log10(max(latency * 1000, 1)) / (len(ticks) - 1) * height

    shapes = [text(left + width / 2, top + height + 40, x_label, 'text-anchor="middle"')]
    for power, tick in enumerate(ticks):
        level = y(10**power / 1000)
        shapes.append(f'<path class="grid" d="M{left} {level:.1f}h{width}"/>')
        shapes.append(text(left - 8, level + 4, tick, 'text-anchor="end"'))
    for second in range(first, last + 1):
        shapes.append(text(x(second), top + height + 20, str(second), 'text-anchor="middle"'))
    for index, (label, points) in enumerate(series.items()):
        color, dashes = LINE_STYLES[index]
        stroke = f'fill="none" stroke="{color}" stroke-width="2.5" stroke-dasharray="{dashes}"'
        coordinates = " ".join(f"{x(time):.1f},{y(latency):.1f}" for time, latency in points)
        shapes.append(f'<polyline {stroke} points="{coordinates}"/>')
        shapes.append(f'<path {stroke} d="M{left + index * 200} 48h28"/>')
        shapes.append(text(left + index * 200 + 34, 52, label))
    return document(title, top + height + 54, shapes)


def text(x, y, content, attributes=""):
    return f'<text x="{x:.1f}" y="{y:.1f}" {attributes}>{escape(content)}</text>'


def document(title, height, shapes, width=WIDTH, style=STYLE):
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">',
        f"<title>{escape(title)}</title><style>{style}</style>",
        f'<rect class="card" x="0.5" y="0.5" width="{width - 1}" height="{height - 1}" rx="6"/>',
        text(16, 27, title, 'class="title"'),
        *shapes,
        "</svg>\n",
    ])
