# Runs for a version tag such as v0.1.0. CONTRIBUTING.md#releases has the checklist.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  NuGetAudit: "true" # fails the restore if a direct or transitive package has a known vulnerability

jobs:
  tests:
    uses: ./.github/workflows/nightly.yaml

  packages:
    name: NuGet packages and documentation
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - name: Check that the tag matches the version
        run: test "v$(dotnet msbuild src/Pinyon -getProperty:Version)" = "$GITHUB_REF_NAME"
      - run: ./build.sh pack
      - run: ./build.sh docs
      - run: tar --create --gzip --file artifacts/packages/documentation.tar.gz --directory artifacts/docs site
      - uses: actions/upload-artifact@v7
        with:
          name: release-packages
          path: artifacts/packages

  native:
    name: Native executables and image (${{ matrix.arch }})
    strategy:
      matrix:
        include:
          - { arch: x64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 40
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - run: ./build.sh native
      - run: >-
          tar --create --gzip --file "pinyon-server-linux-$ARCH.tar.gz" LICENSE THIRD-PARTY-NOTICES
          --directory artifacts/native pinyon-server liblua54.so
      - run: >-
          tar --create --gzip --file "pinyon-linux-$ARCH.tar.gz" LICENSE THIRD-PARTY-NOTICES
          --directory artifacts/native pinyon
      - run: docker build --tag "pinyon:$ARCH" .
      - run: docker run --rm "pinyon:$ARCH" --version
      - run: docker save --output "image-$ARCH.tar" "pinyon:$ARCH"
      - uses: actions/upload-artifact@v7
        with:
          name: release-${{ matrix.arch }}
          path: |
            pinyon-server-linux-*.tar.gz
            pinyon-linux-*.tar.gz
            image-*.tar

  publish:
    name: Publish
    needs: [tests, packages, native]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    environment: release
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - uses: actions/download-artifact@v8
        with:
          pattern: release-*
          merge-multiple: true
          path: dist
      - name: Push the image
        env:
          REGISTRY: ${{ vars.IMAGE_REGISTRY }}
          TOKEN: ${{ secrets.GITHUB_TOKEN }}
        run: |
          image="$REGISTRY/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for arch in x64 arm64; do
            docker load --input "dist/image-$arch.tar"
            docker tag "pinyon:$arch" "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-x64" "$image-arm64"
      - name: Push the packages
        env:
          SOURCE: ${{ vars.NUGET_SOURCE }}
          API_KEY: ${{ secrets.NUGET_API_KEY }}
        run: dotnet nuget push "dist/*.nupkg" --source "$SOURCE" --api-key "$API_KEY" --skip-duplicate
      - name: Create the release
        env:
          GH_TOKEN: ${{ secrets.GITHUB_TOKEN }}
        run: |
          awk '/^## / { sections++ } sections == 1' CHANGELOG.md >notes.md
          (cd dist && sha256sum -- *.tar.gz *.nupkg >SHA256SUMS)
          gh release create "$GITHUB_REF_NAME" --notes-file notes.md dist/*.tar.gz dist/*.nupkg dist/SHA256SUMS
