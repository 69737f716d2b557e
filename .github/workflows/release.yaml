# Publishes the images under the name of the repository's owner, and the other files as a release of this repository.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
concurrency: release-${{ github.ref }}
jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - name: Check that the tag names the version
        run: |
          version=v$(jq -r .version package.json)
          [ "$GITHUB_REF_NAME" = "$version" ] || { echo "the tag is $GITHUB_REF_NAME, but package.json has $version" >&2; exit 1; }
  test:
    needs: version
    strategy:
      fail-fast: false
      matrix:
        arguments:
          - all
          - release packaging
          - release kubeadm
          - release upgrades
          - release mutants
          - release sweep
          - release variations
          - search --minutes 120
    uses: ./.github/workflows/run.yaml
    with:
      arguments: ${{ matrix.arguments }}
  # The build runs a member to fill the compile cache, so each architecture is built on its own kind of machine.
  arm64:
    needs: test
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: ^26.15
      - run: npm run release -- --only-images --registry="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
      - uses: actions/upload-artifact@v4
        with:
          name: arm64
          path: release
          if-no-files-found: error
          overwrite: true
  publish:
    needs: [test, arm64]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: ^26.15
      # Image names must be in lowercase.
      - run: npm run release -- --registry="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
      - uses: actions/download-artifact@v4
        with:
          name: arm64
          path: ${{ runner.temp }}/arm64
      - name: Publish
        shell: bash
        env:
          GH_TOKEN: ${{ github.token }}
          IS_PRIVATE: ${{ github.event.repository.private }}
        run: |
          # A second run must not give the images' tag to another build.
          if gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1; then echo "$GITHUB_REF_NAME is already published" >&2; exit 1; fi
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          images=$(.github/publish-images.sh amd64=release "arm64=$RUNNER_TEMP/arm64")
          docker logout ghcr.io
          # A new package may be private, and only its page on GitHub can change that.
          for image in $images; do
            [ "$IS_PRIVATE" = true ] || docker pull "$image" ||
              { echo "$image cannot be pulled without a login: make the package public, and run this job again" >&2; exit 1; }
          done
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file CHANGELOG.md release/*
