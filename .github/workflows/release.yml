# Builds and tests the packages and the image of a tag, and publishes them only if all tests pass.
# A skipped package test fails its job. The tests with public data are not selected, because the
# repository does not hold the data.
# deploy/README.md lists the variables and secrets.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with Cargo.toml
        run: |
          if ! grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml; then
            echo "::error::$GITHUB_REF_NAME is not the version in Cargo.toml: change one of them"
            exit 1
          fi

  test:
    needs: version
    uses: ./.github/workflows/test.yml

  packages-linux:
    needs: version
    strategy:
      matrix:
        include:
          - { architecture: x86_64, runner: ubuntu-24.04 }
          - { architecture: aarch64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    env:
      # The build and the tests then share one copy of Zig.
      CARGO_TARGET_DIR: target
    container:
      # Debian has Chromium for both processors.
      image: rust:1.100-bookworm
      # The tests of the .deb mount a copy of the system.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - name: Prepare the container
        run: |
          # The checkout belongs to another user, and the build asks git for the commit.
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install --yes --no-install-recommends chromium lintian man-db python3-venv systemd
      - run: make dist DIST=dist
      - run: NO_SKIPS=1 sh tests/packages/run.sh dist -m "not public_data"
      - uses: actions/upload-artifact@v7
        with:
          name: packages-linux-${{ matrix.architecture }}
          path: dist
          if-no-files-found: error

  # The images have Xcode, rustup, Perl and Google Chrome (actions/runner-images, images/macos).
  packages-macos:
    needs: version
    strategy:
      matrix:
        include:
          # This runner has 7 GB of memory, and a link with fat LTO needs 10 GB on Linux.
          - { architecture: aarch64, runner: macos-15, lto: thin }
          - { architecture: x86_64, runner: macos-15-intel, lto: fat }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 240
    env:
      CARGO_PROFILE_DIST_LTO: ${{ matrix.lto }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - name: Install Rust
        run: |
          version=$(cat .config/ci-toolchain)
          rustup toolchain install "$version" --profile minimal
          echo "RUSTUP_TOOLCHAIN=$version" >>"$GITHUB_ENV"
      - run: make dist DIST=dist
      - run: NO_SKIPS=1 sh tests/packages/run.sh dist -m "not public_data"
      - uses: actions/upload-artifact@v7
        with:
          name: packages-macos-${{ matrix.architecture }}
          path: dist
          if-no-files-found: error

  image:
    needs: version
    strategy:
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    env:
      IMAGE: needle:${{ matrix.architecture }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --file deploy/Dockerfile --build-arg "COMMIT=$GITHUB_SHA" --tag "$IMAGE" .
      - run: sh tests/packages/image.sh "$IMAGE"
      - run: docker save --output image.tar "$IMAGE"
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.architecture }}
          path: image.tar
          retention-days: 7

  publish-packages:
    needs: [version, test, packages-linux, packages-macos, image]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
      - name: Join the checksums
        run: |
          mv packages-*/needle* .
          cat packages-*/SHA256SUMS >SHA256SUMS
          sha256sum --check --strict SHA256SUMS
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          IS_PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          pages=$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME
          gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$IS_PRERELEASE" \
            --notes "[Changes]($pages/CHANGELOG.md), [installation]($pages/docs/install.md)" \
            needle* SHA256SUMS

  publish-image:
    needs: [version, test, packages-linux, packages-macos, image]
    if: vars.IMAGE_REGISTRY != '' && vars.IMAGE_NAME != ''
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: image-*
      - uses: docker/login-action@v4
        with:
          registry: ${{ vars.IMAGE_REGISTRY }}
          username: ${{ vars.IMAGE_USER }}
          password: ${{ secrets.IMAGE_TOKEN }}
      - name: Push one image for both processors
        env:
          NAME: ${{ vars.IMAGE_REGISTRY }}/${{ vars.IMAGE_NAME }}
        run: |
          image=$NAME:${GITHUB_REF_NAME#v}
          for architecture in amd64 arm64; do
            docker load --input "image-$architecture/image.tar"
            docker tag "needle:$architecture" "$image-$architecture"
            docker push "$image-$architecture"
          done
          tags=(--tag "$image")
          [[ $GITHUB_REF_NAME == *-* ]] || tags+=(--tag "$NAME:latest")
          docker buildx imagetools create "${tags[@]}" "$image-amd64" "$image-arm64"
