#!/usr/bin/env bash
# Docker's own engine, for tests. It needs root, and no registry.
#
#   docker.sh COMMAND...    runs the command beside an engine that has no image yet
#
# As in engine.sh, both share private namespaces, and everything is removed when the command exits.
set -euo pipefail

if (($$ != 1)); then
    exec unshare --mount --net --pid --fork --kill-child --mount-proc "${BASH_SOURCE[0]}" "$@"
fi

# Hide the configuration and the sockets of the machine's own engine.
mkdir -p /etc/docker
for directory in /run /etc/docker; do
    mount -t tmpfs -o mode=755 none "$directory"
done
ip link set lo up

unset "${!DOCKER_@}" "${!COMPOSE_@}"
export DOCKER_HOST=unix:///run/docker.sock DOCKER_CONFIG=/run/docker-client
dockerd --host "$DOCKER_HOST" --data-root /run/docker-data &>/run/dockerd.log &
until docker info &>/dev/null; do kill -0 $! && sleep 0.1 || { cat /run/dockerd.log && exit 1; }; done

# Control groups are the only thing that would outlive the namespaces.
trap 'docker ps --all --quiet | xargs --no-run-if-empty docker rm --force >/dev/null' EXIT
"$@"
