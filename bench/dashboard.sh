#!/usr/bin/env bash
# Regenerates docs/operate/dashboard.png from ./run.sh demo, and prints the dashboard's size and first paint.
# Needs chromium, tmux, pngquant and the font Inter, and the tests built in Release.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

export PINYON_PICTURE=$PWD/artifacts/dashboard.png
dotnet tests/Pinyon.Cluster.Tests/bin/Release/net10.0/Pinyon.Cluster.Tests.dll -noLogo -showLiveOutput \
    -method '*DemoTests.The_demo_survives*' -method '*DashboardTests.The_dashboard_shows_injected_HTML*'
pngquant --force --strip --nofs --output docs/operate/dashboard.png "$PINYON_PICTURE"
