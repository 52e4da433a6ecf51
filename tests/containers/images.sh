#!/usr/bin/env bash
# Makes images within engine.sh, from the files of this machine, which has to be a Debian or Ubuntu.
#
#   images.sh machine           an almost empty system, which works when /usr is mounted into it
#   images.sh node [FLAG]...    "built", by the Dockerfile, with "machine" instead of the SDK's image
#   images.sh etcd              "pinyon-etcd", with this machine's etcd
#
# A later `docker build` has no such mounts, and needs none: it finds the step that compiles in the cache.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

if [[ ${DOCKER_CONFIG-} != /run/docker-client ]]; then
    echo "This would replace your own images: run it within engine.sh." >&2
    exit 2
fi
files=$(mktemp -d)
chmod 755 "$files"

machine() {
    mkdir -p "$files"/{usr,root,run}
    install -d -m 1777 "$files"/{tmp,var/tmp}
    find /bin /sbin /lib* -maxdepth 0 -type l -exec cp -a -t "$files" {} +
    tar -C / -c etc/{alternatives,os-release,ld.so.cache,ssl/certs/ca-certificates.crt} var/lib/dpkg/status |
        tar -C "$files" -x
    echo 'root:x:0:0::/root:/bin/bash' >"$files/etc/passwd"
    echo 'root:x:0:' >"$files/etc/group"
    echo '<configuration><packageSources><clear /></packageSources></configuration>' >"$files/nuget.config"
    tar -C "$files" -c . | podman import --quiet --change 'ENV NUGET_PACKAGES=/packages' \
        --change 'ENV PATH=/dotnet:/usr/local/bin:/usr/bin:/usr/sbin' - machine
}

# There is no network: `./build.sh restore-native` has fetched the packages before.
node() {
    # Docker's clients send all files as owned by root, and the build cache key includes the owner.
    tar -c --owner 0 --group 0 --exclude={.git,artifacts,bin,obj,./bench,./tests} . | tar -C "$files" -x
    cd "$files"
    podman tag machine "$(sed -n 's/^ARG SDK_IMAGE=//p' Dockerfile)"
    podman build --format docker --layers --network host --volume /usr:/usr:ro \
        --volume "$(dirname "$(realpath "$(command -v dotnet)")"):/dotnet:ro" \
        --volume "$(dotnet nuget locals global-packages --list | cut -d ' ' -f 2-):/packages:ro" \
        --file Dockerfile --tag built "$@" .
}

etcd() {
    local program library
    program=$(type -P etcd)
    install -D "$program" "$files/usr/bin/etcd"
    for library in $(ldd "$program" | grep -o '/[^ ]*'); do
        install -D "$library" "$files$library"
    done
    tar -C "$files" -c . | podman import --quiet - pinyon-etcd
}

"$@"
