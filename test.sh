#!/usr/bin/env bash
# Builds Pinyon once and runs its tests, project by project. `./test.sh --help` says more.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 MSBUILDDISABLENODEREUSE=1
readonly results=artifacts/test-results tools=artifacts/test-tools
counts=$(mktemp) # a line for each project: passed, failed, skipped
background=
trap 'rm -f "$counts"; [[ -z $background ]] || kill -- "-$background" 2>/dev/null' EXIT
# Pinyon.Deploy.Tests leaves the executable of its image here, so that it is compiled only once.
readonly from_image=artifacts/native/image/pinyon-server

usage() {
    cat <<'TEXT'
Usage: ./test.sh [FILTER]

Installs what the tests need where it can (Debian packages, as root), builds
the solution in Release and runs every test project, the fast ones first, and
then those that concern clients again with the native executable; with FILTER,
those whose name contains it ("native" too). Failures are shown in full,
skipped tests with what they missed. The last line counts: "N passed, N failed,
N skipped".
Exit code 0 when everything passed or was skipped, else 1. Full results are
left in artifacts/test-results.

PINYON_APPROVE=1 ./test.sh Architecture approves the public API as it is now
PINYON_APPROVE=1 ./test.sh Server       writes docs/operations/configuration.md
PINYON_APPROVE=1 ./test.sh Pinyon.Tests writes docs/operations/observation.md
TEXT
}

# The Debian packages that the tests would miss.
missing_packages() {
    command -v curl >/dev/null || echo curl
    command -v ip >/dev/null || echo iproute2
    command -v openssl >/dev/null || echo openssl
    command -v tmux >/dev/null || echo tmux
    command -v chromium >/dev/null || echo chromium
    command -v python3 >/dev/null || echo python3
    command -v etcd >/dev/null || echo etcd-server
    command -v etcdctl >/dev/null || echo etcd-client
    [[ -x /usr/bin/redis-server ]] || echo redis-server
    command -v sqlite3 >/dev/null || echo sqlite3
    compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null || echo postgresql
    [[ -x /usr/sbin/mariadbd ]] || echo mariadb-server-core
    command -v my_print_defaults >/dev/null || echo mariadb-client-core
    command -v clang >/dev/null || command -v gcc >/dev/null || echo gcc libc6-dev
    [[ -e /usr/include/zlib.h ]] || echo zlib1g-dev
    imports python3 grpc || imports /usr/bin/python3 grpc || echo python3-grpcio
    imports python3 grpc_tools || imports /usr/bin/python3 grpc_tools || echo python3-grpc-tools
}

# What only Pinyon.Deploy.Tests would miss.
missing_container_packages() {
    command -v podman >/dev/null || echo podman
    command -v runc >/dev/null || echo runc
    [[ -e /usr/lib/podman/netavark ]] || echo netavark
    [[ -e /usr/lib/podman/aardvark-dns ]] || echo aardvark-dns
    command -v iptables >/dev/null || echo iptables
    command -v gcc >/dev/null || echo gcc
    command -v systemd-analyze >/dev/null || echo systemd
}

# Debian has neither Helm nor a current Compose.
install_deploy_tools() {
    local prefix=$PWD/$tools/deploy log=$results/micromamba.log
    if [[ ! -x $prefix/bin/helm ]] && command -v micromamba >/dev/null; then
        echo "Installing Helm, Compose and the API server of Kubernetes"
        micromamba create --yes --prefix "$prefix" --channel conda-forge docker-cli=28.3.1 docker-compose=5.5.1 \
            kubernetes-helm=4.2.0 kubernetes-client=1.34.3 kubernetes-server=1.34.3 >"$log" 2>&1 </dev/null ||
            echo "Could not install them; see $log"
    fi
    export PATH="$prefix/bin:$PATH"
}

# Only unpacked: installing Debian's package would start a Prometheus server.
unpack_promtool() {
    local folder=$PWD/$tools/prometheus log=$results/promtool.log
    export PATH="$PATH:$folder/usr/bin"
    if command -v promtool >/dev/null || ! command -v apt-get >/dev/null; then
        return
    fi
    mkdir -p "$folder"
    (cd "$folder" && { apt-get download promtool || apt-get download prometheus; } && dpkg-deb --extract ./*.deb .) \
        >"$log" 2>&1 </dev/null || echo "Could not unpack promtool; see $log"
}

imports() {
    "$1" -c "import $2" 2>/dev/null
}

# A python3 that comes first in PATH may not see Debian's packages: the tests then use Debian's.
choose_python() {
    if ! imports python3 grpc && imports /usr/bin/python3 grpc; then
        mkdir -p "$tools"
        ln -sf /usr/bin/python3 "$tools/python3"
        export PATH="$PWD/$tools:$PATH"
    fi
}

# Without root, apt or a network the tests still run: those that miss something skip and say so.
install_what_tests_need() {
    local packages log=$results/apt.log
    packages=$({ missing_packages; [[ $1 != *Deploy* ]] || missing_container_packages; } | xargs)
    if [[ -z $packages ]]; then
        return
    fi
    if [[ $EUID -ne 0 ]] || ! command -v apt-get >/dev/null; then
        echo "Not installed, and not root on Debian: $packages"
        return
    fi
    echo "Installing $packages"
    export DEBIAN_FRONTEND=noninteractive
    # shellcheck disable=SC2086 # one word per package
    { apt-get update && apt-get install --yes --no-install-recommends $packages; } >"$log" 2>&1 </dev/null ||
        echo "Could not install $packages; see $log"
}

# One compiler for all projects is much faster. It is this run's own, and ends with the build.
# Without profile-guided optimization of its own code it needs a fifth less processor time.
build() {
    echo "Building"
    local began=$SECONDS log=$results/build.log compiler=pinyon-$$ code=0
    DOTNET_TieredPGO=0 dotnet build Pinyon.slnx -c Release --nologo -v quiet -nodeReuse:false \
        -p:UseSharedCompilation=true -p:SharedCompilationId=$compiler >"$log" 2>&1 || code=$?
    dotnet "$(dotnet msbuild src/Pinyon -getProperty:RoslynTargetsPath)/bincore/VBCSCompiler.dll" \
        -shutdown -pipename:$compiler || true
    if ((code != 0)); then
        cat "$log"
        return 1
    fi
    echo "Built ($((SECONDS - began)) s)"
}

# Test projects whose name contains $1: tables first, then servers, then simulated and real clusters.
projects() {
    local path name weight
    for path in tests/*.Tests; do
        name=${path#tests/}
        case $name in
            *Cluster* | *Deploy* | *Etcd* | *Hostile*) weight=4 ;;
            *Simulation*) weight=3 ;;
            *Peering* | *Server* | *AspNetCore*) weight=2 ;;
            *) weight=1 ;;
        esac
        if [[ $name == *"$1"* ]]; then
            echo "$weight $name"
        fi
    done | sort | cut -d ' ' -f 2
    if [[ native == *"$1"* ]]; then
        echo native
    fi
}

# The runner's own words, without what we say better ourselves.
failures_only() {
    sed -u -E '/^\[xUnit\.net|^Test run for|^A total of|^Results File:|^WARNING: Overwriting|^ +Skipped /d
        /^(Passed|Failed|Skipped)! +- |^No test is available|^Additionally, path to|^Test Run Failed/d; /^\s*$/d'
}

# A number from the line <Counters total="5" executed="4" …/> of a result file; 0 if there is none.
counter() {
    local value
    value=$(sed -n -E "s/.*<Counters .*\b$2=\"([0-9]+)\".*/\1/p" "$1" 2>/dev/null) || true
    echo "${value:-0}"
}

# "name: reason" for every test of a result file that was skipped.
skipped() {
    awk '
        /<UnitTestResult / { open = /outcome="NotExecuted"/; match($0, /testName="[^"]*"/)
                             name = substr($0, RSTART + 10, RLENGTH - 11) }
        open && /<Message>/ { sub(/.*<Message>/, ""); sub(/<\/Message>.*/, ""); print name ": " $0; open = 0 }
    ' "$1" | sed -e 's/&lt;/</g; s/&gt;/>/g; s/&quot;/"/g; s/&#xD;//g; s/&amp;/\&/g' -e 's/^/  skipped /'
}

# run NAME PROJECT [ARGUMENT]...: runs tests of one project, prints a line and notes its counts. What ran nothing, or
# broke off, counts as a failure.
run() {
    local name=$1 project=$2 trx=$results/$1.trx began=$SECONDS code=0 total ok bad left note=
    rm -f "$trx"
    echo "Running $name"
    dotnet test "tests/$project" "${@:3}" -c Release --no-build --nologo --results-directory "$results" \
        --logger "trx;LogFileName=$name.trx" --logger "console;verbosity=minimal" 2>&1 </dev/null |
        failures_only || code=$?

    total=$(counter "$trx" total) ok=$(counter "$trx" passed) bad=$(counter "$trx" failed)
    left=$((total - $(counter "$trx" executed)))
    if ((total == 0)); then
        bad=1 note=", no test ran"
    elif ((code != 0 && bad == 0)) || ((ok + bad + left != total)); then
        bad=$((bad + 1)) note=", the run broke off"
    fi
    if ((left > 0)); then
        skipped "$trx"
    fi
    echo "$name: $ok passed, $bad failed, $left skipped$note ($((SECONDS - began)) s)"
    echo "$ok $bad $left" >>"$counts"
}

# Real clusters mostly wait. Tests that only compute run beside them, with what the processors have left.
run_all() {
    local name beside=() others=() log=$results/beside.log
    for name in "$@"; do
        if [[ $* == *Cluster* && $name =~ Simulation|Store ]]; then beside+=("$name"); else others+=("$name"); fi
    done
    for name in "${others[@]}"; do
        if [[ $name == native ]]; then
            run_native
        elif [[ $name != *Cluster* ]]; then
            run "$name" "$name"
        else
            set -m # a process group of its own, which ends with this script
            run_gently "${beside[@]}" >"$log" 2>&1 &
            background=$!
            set +m
            run "$name" "$name"
            wait "$background" || echo 0 1 0 >>"$counts"
            background=
            cat "$log"
        fi
    done
}

run_gently() {
    local name
    renice -n 10 -p $BASHPID >/dev/null || true
    for name in "$@"; do run "$name" "$name"; done
}

# The tests of what clients use, with the native executable.
run_native() {
    local log=$results/native.log
    if ! command -v clang gcc >/dev/null; then
        echo "native: skipped, there is no C compiler"
        return
    fi
    if [[ -x $from_image ]]; then
        cp "$from_image" artifacts/native/pinyon-server
    elif echo "Building the native executable" && ! ./build.sh native >"$log" 2>&1; then
        cat "$log"
        echo 0 1 0 >>"$counts"
        return
    fi
    PINYON_PROGRAM=$PWD/artifacts/native/pinyon-server run native Pinyon.Cluster.Tests --filter Program=native
}

main() {
    local filter=${1-} selected
    case $filter in
        -h | --help) usage && return ;;
        -*) usage >&2 && return 2 ;;
    esac
    selected=$(projects "$filter")
    if [[ -z $selected ]]; then
        echo "No test project's name contains '$filter'." >&2
        return 2
    fi

    mkdir -p "$results"
    rm -f "$from_image"
    install_what_tests_need "$selected"
    [[ $selected != *Deploy* ]] || install_deploy_tools
    [[ $selected != *Cluster* ]] || unpack_promtool
    choose_python
    if build; then
        # shellcheck disable=SC2086 # one word per project
        run_all $selected
    else
        echo "The build failed."
        echo 0 1 0 >>"$counts"
    fi
    awk '{ passed += $1; failed += $2; skipped += $3 }
        END { printf "\n%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit failed > 0 }' "$counts"
}

main "$@"
