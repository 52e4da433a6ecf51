#!/usr/bin/env bash
# Regenerates docs/operate/dashboard.png from three nodes that serve the demo's shop without its caching mistakes, and
# prints the dashboard's size and first paint. Takes about three minutes. On a busy machine, the latencies are too high.
# Needs chromium, pngquant and the font Inter, and the tests built in Release.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

export PINYON_PICTURE=$PWD/artifacts/dashboard.png
dotnet tests/Pinyon.Cluster.Tests/bin/Release/net11.0/Pinyon.Cluster.Tests.dll -noLogo -showLiveOutput \
    -method '*DemoTests.The_shop_has_no_findings*' -method '*DashboardTests.The_dashboard_shows_injected_HTML*'
pngquant --force --strip --nofs --output docs/operate/dashboard.png "$PINYON_PICTURE"
