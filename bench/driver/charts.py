"""Draws SVG charts. Each chart has its own background, so it is readable on any page and in either color scheme."""

import math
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
TABLE_STYLE = """
.note { font-size: 12px; fill: #59636e } .other { opacity: 0.3 }
@media (prefers-color-scheme: dark) { .note { fill: #9198a1 } }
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


def table_chart(title, columns, rows, notes):
    """Draws a table with a bar behind each figure. Each row has its own scale.

    `columns` is {heading: [line below it]}, and `rows` is {label: [(value, formatted value) per column]}.
    """
    left, gap = 246, 10
    width = (WIDTH - 16 - left + gap) / len(columns) - gap
    column_lefts = [left + index * (width + gap) for index in range(len(columns))]
    shapes, y = [], 104
    for x, (heading, lines) in zip(column_lefts, columns.items()):
        shapes.append(text(x, 58, heading, 'class="group"'))
        shapes += [text(x, 76 + 17 * index, line) for index, line in enumerate(lines)]
    for label, figures in rows.items():
        shapes.append(text(16, y + 16, label))
        highest = max(value for value, _ in figures) or 1
        for x, (value, formatted) in zip(column_lefts, figures):
            length = max(width * value / highest, 1)
            shapes.append(f'<rect class="other" x="{x:.1f}" y="{y}" width="{length:.1f}" height="22" rx="2"/>')
            shapes.append(text(x + 6, y + 16, formatted))
        y += 27
    for note in notes:
        y += 17
        shapes.append(text(16, y, note, 'class="note"'))
    return document(title, y + 16, shapes, STYLE + TABLE_STYLE)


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


def document(title, height, shapes, style=STYLE):
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}">',
        f"<title>{escape(title)}</title><style>{style}</style>",
        f'<rect class="card" x="0.5" y="0.5" width="{WIDTH - 1}" height="{height - 1}" rx="6"/>',
        text(16, 27, title, 'class="title"'),
        *shapes,
        "</svg>\n",
    ])
