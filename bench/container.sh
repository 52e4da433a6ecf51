#!/usr/bin/env bash
# The size of the image, and the time from its start to a healthy node. It builds the image as the tests do, so it needs
# root and podman. Arguments go to `podman build`: bench/container.sh --build-arg PINYON_SQL=false
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [[ ${1-} != --within ]]; then
    ./build.sh packages
    exec tests/containers/engine.sh bench/container.sh --within "$@"
fi

{ tests/containers/images.sh machine && tests/containers/images.sh node "${@:2}"; } >&2

echo "| files | MB |"
echo "|---|--:|"
find "$(podman image mount built)" -type f -printf '%s %f\n' | awk '
    $2 ~ /^(ld-|libc\.|libm\.)/ { libc += $1; next }
    $2 == "pinyon-server"       { program += $1; next }
    $2 ~ /^lib(ssl|crypto)/     { ssl += $1; next }
                                { rest += $1 }
    function row(name, bytes) { printf "| %s | %.1f |\n", name, bytes / 2^20 }
    END { row("libc", libc); row("pinyon-server", program); row("OpenSSL", ssl); row("CAs and the rest", rest)
          row("above libc", program + ssl + rest) }'
podman save built | gzip | wc -c | awk '{ printf "| the whole image, compressed | %.1f |\n\n", $1 / 2^20 }'

python3 - "${ROUNDS:-11}" <<'PYTHON'
import http.client, statistics, subprocess, sys, time

def podman(words):
    return subprocess.check_output(["podman", *words.split()], text=True)

def is_healthy():
    node = http.client.HTTPConnection("127.0.0.1", 8000, timeout=0.05)
    try:
        node.request("GET", "/healthz")
        return node.getresponse().status == 200
    except OSError:
        return False
    finally:
        node.close()

def milliseconds(flags):
    podman(f"create --name node --read-only --memory 512m {flags} built")
    began = time.monotonic()
    podman("start node")
    started = time.monotonic()
    while not is_healthy():
        assert time.monotonic() < began + 30, podman("logs node")
        time.sleep(0.002)
    healthy = time.monotonic()
    podman("rm --force node")
    return 1000 * (healthy - began), 1000 * (started - began)

SECRET = "-v secret:/var/lib/pinyon -e PINYON__GENERATE_SECRET=on -e PINYON__PEER_SECRET_FILE=/var/lib/pinyon/secret"
print("| `podman start` to the answer of /healthz, ms | median | worst | podman's part, median |\n|---|--:|--:|--:|")
for name, flags in [("host network", "--network host"), ("published port", "-p 8000:8000"),
                    ("published port, cluster secret", f"-p 8000:8000 {SECRET}")]:
    whole, engine = zip(*[milliseconds(flags) for _ in range(int(sys.argv[1]))])
    print(f"| {name} | {statistics.median(whole):.0f} | {max(whole):.0f} | {statistics.median(engine):.0f} |")
PYTHON

# From `docker-compose up` until three nodes answer and see each other. The image is there already.
command -v docker-compose >/dev/null || exit 0
docker-compose build >&2
for _ in 1 2 3; do
    began=${EPOCHREALTIME/./}
    docker-compose up -d 2>/dev/null
    for port in 9527 9528 9529; do
        until curl -s 127.0.0.1:$port/healthz | grep -q '"members":3'; do sleep 0.05; done
    done
    echo "docker-compose up: three members after $(((${EPOCHREALTIME/./} - began) / 1000)) ms"
    docker-compose down --volumes --timeout 0 2>/dev/null
done
