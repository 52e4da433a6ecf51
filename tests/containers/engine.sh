#!/usr/bin/env bash
# A container engine for tests and benchmarks: podman behind Docker's socket. It needs root, and no registry.
#
#   engine.sh COMMAND...    runs the command beside an engine that has no image yet (images.sh makes them)
#
# The engine and the command share private mount, PID and network namespaces, and the storage is in memory. They
# cannot see the machine's images and ports, and everything is removed when the command exits.
set -euo pipefail

if (($$ != 1)); then
    exec unshare --mount --net --pid --fork --kill-child --mount-proc "${BASH_SOURCE[0]}" "$@"
fi

mkdir -p /var/lib/containers
for directory in /run /dev/shm /var/tmp /var/lib/containers /etc/containers; do
    mount -t tmpfs -o mode=755 none "$directory"
done
mkdir /run/lock
ip link set lo up

echo '{"default": [{"type": "insecureAcceptAnything"}]}' >/etc/containers/policy.json
cat >/etc/containers/storage.conf <<TEXT
[storage]
driver = "overlay"
graphroot = "/var/lib/containers/storage"
runroot = "/run/containers/storage"
TEXT
cat >/etc/containers/containers.conf <<TEXT
[containers]
default_ulimits = ["nofile=16384:16384", "nproc=4096:4096"]
log_driver = "k8s-file"
http_proxy = false
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
[network]
network_backend = "netavark"
TEXT

# Prevent clients from reaching the user's own container engine or Kubernetes cluster.
unset "${!DOCKER_@}" "${!COMPOSE_@}" "${!CONTAINER@}" "${!HELM_@}" "${!XDG_@}"
export DOCKER_HOST=unix:///run/docker.sock DOCKER_CONFIG=/run/docker-client KUBECONFIG=/run/kubeconfig
export DOCKER_BUILDKIT=0 KUBECACHEDIR=/run/kube-cache TMPDIR=/var/tmp no_proxy='*'
export DISABLE_HC_SYSTEMD=true # health checks have no timers here: `podman healthcheck run` runs one

mkdir "$DOCKER_CONFIG"
echo '{}' >"$DOCKER_CONFIG/config.json"
podman info >/dev/null
podman system service --time 0 "$DOCKER_HOST" &>/run/podman.log &
until [[ -S /run/docker.sock ]]; do kill -0 $! && sleep 0.05 || exit; done

# Control groups are the only thing that would outlive the namespaces.
trap 'podman rm --all --force --time 0 >/dev/null' EXIT
"$@"
