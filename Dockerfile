# The container image of a node: the native server, the pinyon command, libc, OpenSSL and SQLite, without a shell.
# Build it from the repository root. The image has the CPU architecture of the SDK image (x86-64 or arm64).
# See docs/operate/deploy.md.

# The build image: Ubuntu or Debian with the .NET 11 SDK.
ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:11.0

FROM ${SDK_IMAGE} AS build
ARG DEBIAN_FRONTEND=noninteractive
RUN command -v gcc || { apt-get update && apt-get install --yes --no-install-recommends gcc libc6-dev zlib1g-dev; }
# Set to false to build without the SQL drivers.
ARG PINYON_SQL=true
RUN [ "${PINYON_SQL}" = false ] || dpkg-query --status libsqlite3-0 >/dev/null 2>&1 \
    || { apt-get update && apt-get install --yes --no-install-recommends libsqlite3-0; }
WORKDIR /source
# Packages are restored in a layer of their own, so that an edit of source code downloads nothing.
# COPY puts all project files into one folder, so the loop moves src/X.csproj back to src/X/X.csproj.
# Scripts run through bash, because a copy of the repository may have lost its execute permissions.
COPY build.sh global.json Directory.Build.props Directory.Packages.props ./
COPY src/Directory.Build.* src/*/*.csproj src/
RUN for file in src/*.csproj; do mkdir "${file%.csproj}" && mv "$file" "${file%.csproj}"; done \
    && bash build.sh restore-native -p:PinyonSql=${PINYON_SQL}
COPY . .
# Analyzers are off so that new rules in a newer SDK cannot break the image build.
# EventSource support is off because its diagnostics socket cannot be created on a read-only root file system.
RUN bash build.sh native -p:PinyonSql=${PINYON_SQL} -p:RunAnalyzers=false -p:EventSourceSupport=false \
    && bash deploy/image-files.sh artifacts/native/pinyon-server /image \
    && install artifacts/native/pinyon /image/program \
    && rm -r artifacts

FROM scratch
COPY --from=build /image/system/ /
# A new volume mounted at /var/lib/pinyon inherits the owner of this directory.
COPY --from=build --chown=65532:65532 /image/state/ /var/lib/
COPY --from=build /image/program/ /usr/local/bin/
USER 65532:65532
ENV PATH=/usr/local/bin PINYON__HTTP=0.0.0.0:8000 PINYON__RESP=0.0.0.0:6379 PINYON_NODE=127.0.0.1:8000
EXPOSE 8000 6379
HEALTHCHECK --interval=5s --timeout=4s --start-period=10s CMD ["pinyon-server", "--health"]
ENTRYPOINT ["pinyon-server"]
