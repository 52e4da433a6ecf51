#!/usr/bin/env bash
# Boots this machine's systemd within engine.sh, in the container "systemd", with the repository as its directory.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

# Only the machine's journal units are included, because the others would set up hardware and the kernel.
units=$(mktemp -d)
cp /usr/lib/systemd/system/systemd-journald.{service,socket} "$units"
for target in sysinit basic multi-user network-online; do
    printf '[Unit]\nDefaultDependencies=no\nWants=systemd-journald.service\n' >"$units/$target.target"
done
ln -s multi-user.target "$units/default.target"

# SYS_ADMIN is for the mounts of the unit's sandbox.
podman run --detach --tty --name systemd --systemd always --network none --cap-add SYS_ADMIN \
    --security-opt 'unmask=/proc/*' --security-opt apparmor=unconfined \
    --volume /usr:/usr:ro --volume "$units:/usr/lib/systemd/system:ro" --volume "$(mktemp -d):/usr/local/bin" \
    --volume "$(mktemp -d):/usr/lib/systemd/system-generators:ro" --volume "$PWD/deploy:/clone/deploy:ro" \
    --volume "$PWD/artifacts/native/image:/clone/artifacts/native:ro" --workdir /clone \
    machine sh -c 'chmod 755 /usr/local/bin; mkdir -p /etc/systemd/system; mount --make-rshared /
        exec /usr/lib/systemd/systemd'
podman exec systemd sh -c 'until systemctl is-active multi-user.target 2>/dev/null; do sleep 0.1; done'
