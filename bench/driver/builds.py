"""Builds the programs under test, and knows where they are."""

import functools
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from rounds import progress

ROOT = Path(__file__).resolve().parents[2]
ARTIFACTS = ROOT / "artifacts" / "bench"
RELEASE = "bin/Release/net11.0"
COMMAND = ROOT / "artifacts" / "native" / "pinyon"
GROUPCACHE = ARTIFACTS / "groupcache"
GO_SERVER, LOAD, FILES = ARTIFACTS / "goserver", ARTIFACTS / "load", ARTIFACTS / "files"
HIT_RATES = ROOT / "bench/Pinyon.HitRates" / RELEASE / "Pinyon.HitRates.dll"
MINIMAL_APP = ROOT / "bench/Pinyon.MinimalApp" / RELEASE / "Pinyon.MinimalApp.dll"
PRECOMPILED_LIBRARIES = ("Pinyon.dll", "Pinyon.AspNetCore.dll", "Pinyon.Peering.dll", "Pinyon.Store.dll",
                         "Pinyon.EntityFrameworkCore.dll", "Pinyon.EntityFrameworkCore.PostgreSql.dll")


@dataclass(frozen=True)
class Build:
    """The server and the benchmark worker of one revision of Pinyon."""

    checkout: Path
    worker: Path

    @property
    def server(self):
        return self.checkout / "src/Pinyon.Server" / RELEASE / "pinyon-server.dll"

    @property
    def launch_command(self):
        return "dotnet", self.server


class NativeBuild(Build):
    """A revision whose server is the native executable."""

    @property
    def launch_command(self):
        return (self.checkout / "artifacts/native/pinyon-server",)


@dataclass(frozen=True)
class Program:
    """A server that is already built: a native executable, or pinyon-server.dll or its launcher."""

    path: Path

    @property
    def is_native(self) -> bool:
        return not self.path.with_suffix(".dll").exists()

    @property
    def launch_command(self) -> tuple[str | Path, ...]:
        return ("dotnet", self.path) if self.path.suffix == ".dll" else (self.path,)

    def describe(self) -> str:
        """Returns the version, the revision and the kind of build, such as "0.3.0+9dd910f9 (native)"."""
        output = subprocess.check_output([*self.launch_command, "--version"], text=True)
        version, _, revision = output.split()[1].rstrip(",").partition("+")
        return f"{version}{revision and '+' + revision[:8]} ({'native' if self.is_native else 'JIT-compiled'})"


CURRENT = Build(ROOT, ROOT / "bench/Pinyon.Benchmarks" / RELEASE / "Pinyon.Benchmarks.dll")
NATIVE = NativeBuild(CURRENT.checkout, CURRENT.worker)


def build_current():
    for project in ("src/Pinyon.Server", "bench/Pinyon.Benchmarks", "bench/Pinyon.HitRates",
                    "bench/Pinyon.MinimalApp", "samples/Shop"):
        progress(f"Building {project}")
        dotnet_build(project)


def build_precompiled():
    progress("Precompiling the libraries")
    run(["./build.sh", "precompile"])


@functools.cache
def precompiled(application):
    """Returns a copy of an application in which Pinyon's libraries are precompiled, as in the release packages."""
    copy = ARTIFACTS / "precompiled" / application.stem
    shutil.copytree(application.parent, copy, dirs_exist_ok=True)
    for name in filter(lambda name: (copy / name).exists(), PRECOMPILED_LIBRARIES):
        library = ROOT / "artifacts/precompiled/current" / name
        if not library.exists() or library.stat().st_mtime < (copy / name).stat().st_mtime:
            raise RuntimeError(f"{library} is missing or outdated. Run: ./build.sh precompile")
        shutil.copy(library, copy)
    return copy / application.name


def build_command():
    progress("Building the native pinyon command")
    run(["./build.sh", "native-cli", "-p:RunAnalyzers=false"])


def build_native():
    progress("Building the native server and the native pinyon command")
    run(["./build.sh", "native", "-p:RunAnalyzers=false"])


def build_baseline(checkout):
    """Compiles this checkout's worker against the baseline's assemblies, so both sides run the same measuring code."""
    output = ARTIFACTS / "baseline"
    baseline = Build(checkout, output / "bin/Pinyon.Benchmarks/release/Pinyon.Benchmarks.dll")
    if not baseline.server.exists():
        sys.exit(f"The baseline is not built. Run: dotnet build {checkout}/src/Pinyon.Server -c Release")

    progress("Building the worker for the baseline")
    assemblies = baseline.server.parent
    shutil.rmtree(output, ignore_errors=True)
    dotnet_build("bench/Pinyon.Benchmarks", "--artifacts-path", output, "-p:TreatWarningsAsErrors=false",
                 f"-p:BaselineAssemblies={assemblies}")
    return baseline


def build_go(program):
    progress(f"Building bench/{program.name}")
    gopath = os.pathsep.join(filter(None, [os.environ.get("GOPATH"), "/usr/share/gocode"]))
    run(["go", "build", "-o", program, f"./bench/{program.name}"],
        GO111MODULE="off", GOPATH=gopath, GOCACHE=str(ARTIFACTS / "go-cache"), CGO_ENABLED="0")


def dotnet_build(project, *options):
    # Build servers would stay in the background and use CPU during the measurement.
    run(["dotnet", "build", project, "-c", "Release", "--disable-build-servers", "-p:RunAnalyzers=false", *options],
        DOTNET_CLI_TELEMETRY_OPTOUT="1")


def run(command, **variables):
    result = subprocess.run(command, cwd=ROOT, env=os.environ | variables, capture_output=True, text=True)
    if result.returncode != 0:
        sys.exit(f"{result.stdout}{result.stderr}The build failed.")
