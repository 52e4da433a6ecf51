#!/usr/bin/env bash
# Installs the programs that the slower test tiers need, on Debian or Ubuntu. Starts no system service.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly tools=$PWD/artifacts/test-tools policy=/usr/sbin/policy-rc.d

usage() {
    cat <<'TEXT'
Usage: tests/setup.sh [integration | all | release | fuzz]

  integration  etcd, Redis, PostgreSQL, PgBouncer, MariaDB, MySQL, SQLite, nginx,
               Apache, BusyBox, SeaweedFS, a C compiler, ccache and clients (the
               default); PostgreSQL 18, MySQL and SeaweedFS need micromamba
  all          these, and Chromium, Bazel, promtool, grpcurl, the Aspire CLI, the
               test suite of Redis and frameworks that use Redis; needs
               micromamba and Node.js 26
  release      those of "integration", and Chromium, Podman, Docker, Helm, Compose,
               the Kubernetes API server, Wine and QEMU; needs micromamba
  fuzz         only AFL++, for tests/fuzz.sh

Missing Debian packages are installed as root, with sudo if necessary. Other
programs are unpacked into artifacts/test-tools, where ./test.sh finds them,
PostgreSQL 18, MySQL and SeaweedFS into /opt/pinyon-tests, and the packages of
package.json into node_modules.
TEXT
}

as_root() {
    if ((EUID == 0)); then "$@"; else sudo "$@"; fi
}

# Debian starts a server when its package is installed, unless a policy script forbids it, and again at every boot.
# The tests start their own servers on free ports.
install_packages() {
    local package missing=()
    for package in "$@"; do
        [[ $(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null) == installed ]] || missing+=("$package")
    done
    ((${#missing[@]} > 0)) || return 0

    if [[ -e $policy ]]; then
        as_root mv "$policy" "$policy.before-pinyon"
    fi
    trap restore_policy EXIT
    printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null
    as_root chmod +x "$policy"

    echo "Installing ${missing[*]}"
    as_root apt-get update -qq
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends "${missing[@]}" </dev/null
    for package in "${missing[@]}"; do
        [[ -d /run/systemd/system ]] || break
        if [[ $package =~ ^(etcd-server|redis-server|postgresql|pgbouncer|nginx|.*-exporter)$ ]]; then
            as_root systemctl disable "${package/etcd-server/etcd}"
        elif [[ $package == docker.io ]]; then
            as_root systemctl disable docker.socket docker containerd
        fi
    done
}

restore_policy() {
    as_root rm -f "$policy"
    if [[ -e $policy.before-pinyon ]]; then
        as_root mv "$policy.before-pinyon" "$policy"
    fi
}

# Older releases ship promtool only in the package of the Prometheus server, so the package is unpacked.
unpack_promtool() {
    [[ ! -x $tools/bin/promtool ]] || return 0
    mkdir -p "$tools/prometheus" "$tools/bin"
    (cd "$tools/prometheus" && { apt-get download promtool || apt-get download prometheus; } && dpkg-deb -x ./*.deb .)
    ln -sf "$tools/prometheus/usr/bin/promtool" "$tools/bin/"
}

# The test suite of Redis is only in its source package. The system's package sources are copied as "deb-src" entries
# into a private folder, so the system's own configuration of apt stays unchanged.
unpack_redis_suite() {
    local version=7.0.15 suite=$tools/redis-suite apt=$tools/redis-source file
    [[ ! -f $suite/tests/test_helper.tcl ]] || return 0
    rm -rf "$apt"
    mkdir -p "$apt/sources" "$apt/lists/partial" "$suite"
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
        [[ -f $file ]] || continue
        sed -E '/^deb-src\s/d; s/^deb\s/deb-src /; s/^Types:.*/Types: deb-src/' "$file" >"$apt/sources/${file##*/}"
    done

    local options=(-qq -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$apt/sources"
        -o "Dir::State::Lists=$apt/lists" -o "Dir::Cache=$apt")
    apt-get "${options[@]}" update || true # a third-party repository may be unreachable, or have no source packages
    (cd "$apt" && apt-get "${options[@]}" source --download-only redis)
    if [[ -f $apt/redis_$version.orig.tar.gz ]]; then
        tar -xzf "$apt/redis_$version.orig.tar.gz" -C "$suite" --strip-components=1 "redis-$version/tests"
    else
        echo "This system has another version of Redis. Unpack the source of Redis $version into $suite." >&2
    fi
    rm -rf "$apt"
}

# Usage: install_from_conda PROGRAM PACKAGE...
# Installs the packages from conda-forge into the tools folder, unless the folder already has the program.
install_from_conda() {
    [[ ! -x $tools/deploy/bin/$1 ]] || return 0
    if ! command -v micromamba >/dev/null; then
        echo "micromamba is missing. Install it, or put these programs in PATH: ${*:2}" >&2
        return 1
    fi
    local action=create
    if [[ -d $tools/deploy/conda-meta ]]; then action=install; fi
    micromamba "$action" --yes --quiet --prefix "$tools/deploy" --channel conda-forge "${@:2}" </dev/null
}

# Usage: install_database FOLDER PACKAGE
# Tests that run as root start a database as another user, who may not be allowed to enter the checkout.
install_database() {
    local folder=/opt/pinyon-tests
    [[ ! -d $folder/$1/bin ]] || return 0
    if ! command -v micromamba >/dev/null; then
        echo "micromamba is missing, so the tests that need $2 cannot run." >&2
        return 0
    fi
    as_root install -d -m 755 -o "$EUID" "$folder"
    (umask 022 && micromamba create --yes --quiet --prefix "$folder/$1" --channel conda-forge "$2" </dev/null)
}

install_databases() {
    install_database postgresql-18 postgresql=18.6
    install_database mysql-9 mysql-server=9.6.0
    install_database seaweedfs-4 seaweedfs=4.18
}

# Debian has no Helm and no current Compose.
install_deployment_tools() {
    install_from_conda helm docker-cli=29.5.2 docker-compose=5.5.1 kubernetes-helm=4.2.0 kubernetes-client=1.34.3 \
        kubernetes-server=1.34.3
}

# Debian's Bazel is years old. That of conda-forge gets its own environment, which is not in the PATH of the tests, so
# that its Java and OpenSSL do not hide those of the system.
install_bazel() {
    local prefix=$tools/bazel
    [[ -x $prefix/bin/bazel ]] ||
        micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge bazel=9.0.0 </dev/null
    mkdir -p "$tools/bin"
    printf '#!/usr/bin/env bash\nJAVA_HOME=%q exec %q "$@"\n' "$prefix/lib/jvm" "$prefix/bin/bazel" >"$tools/bin/bazel"
    chmod +x "$tools/bin/bazel"
}

# Debian's redis-py has no RESP3, and its Django has no Redis backend. Both get their own environment, which is not in
# the PATH of the tests, so that its Python does not hide that of the system. The environment records its package list,
# and is updated when the list changes.
install_python_clients() {
    local prefix=$tools/redis-clients action=install
    local conda=(python=3.15 redis-py=7.4.0 django=6.0.3 django-redis=6.0.0)
    local record=$prefix/installed-packages wanted="${conda[*]}"
    [[ ! -f $record || $(<"$record") != "$wanted" ]] || return 0

    if [[ ! -d $prefix/conda-meta ]]; then
        rm -rf "$prefix"
        action=create
    fi
    micromamba "$action" --yes --quiet --prefix "$prefix" --channel conda-forge "${conda[@]}" </dev/null
    echo "$wanted" >"$record"
}

# tests/emulate.sh uses these files. Debian's libraries for cross-compiling lack OpenSSL.
install_emulators() {
    local prefix=$tools/emulation runtime
    install_packages wine wine64 qemu-user libc6-arm64-cross libstdc++6-arm64-cross
    [[ -f $prefix/openssl/lib/libssl.so.3 ]] || micromamba create --yes --quiet --prefix "$prefix/openssl" \
        --platform linux-aarch64 --channel conda-forge openssl=3.6.5 </dev/null
    for runtime in win-x64 linux-arm64; do
        dotnet publish tests/Pinyon.Launcher -r $runtime --self-contained -v quiet --disable-build-servers \
            --artifacts-path "$prefix/build" -o "$prefix/$runtime"
    done
    # Wine's folder has a link to "/", which tools that search the checkout would follow.
    local wine=$HOME/.cache/pinyon-wine
    mkdir -p "$wine"
    [[ -f $wine/system.reg ]] ||
        WINEPREFIX=$wine WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml,winemenubuilder.exe= wineboot --init
}

packages=(curl iproute2 openssl tmux python3 python3-grpcio python3-grpc-tools etcd-server etcd-client redis-server
    sqlite3 postgresql pgbouncer mariadb-server-core mariadb-client-core nginx apache2-bin busybox-static gcc ccache
    python3-pip)
slow_packages=(chromium libc6-dev zlib1g-dev iptables)
case ${1-integration} in
    integration)
        install_packages "${packages[@]}"
        install_databases
        ;;
    all)
        install_packages "${packages[@]}" "${slow_packages[@]}" tcl ruby ruby-activesupport ruby-redis \
            prometheus-redis-exporter php-cli php-redis php-symfony-cache php-illuminate-cache php-illuminate-redis \
            php-illuminate-container
        install_databases
        unpack_promtool
        unpack_redis_suite
        install_from_conda grpcurl grpcurl=1.9.3
        install_python_clients
        install_bazel
        npm install --no-save
        [[ -x $tools/bin/aspire ]] || dotnet tool install Aspire.Cli --version 17.0.0 --tool-path "$tools/bin"
        ;;
    release)
        install_packages "${packages[@]}" "${slow_packages[@]}" podman runc netavark aardvark-dns systemd
        command -v dockerd >/dev/null || install_packages docker.io
        install_databases
        install_deployment_tools
        install_emulators
        ;;
    fuzz) install_packages afl++ ;;
    -h | --help) usage ;;
    *) usage >&2 && exit 2 ;;
esac
