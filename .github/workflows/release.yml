# Publishes the release of a version tag. Both packages must name this workflow as their trusted publisher on npm.
# npm's provenance needs a public repository.
name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+', 'v[0-9]+.[0-9]+.[0-9]+-rc.[0-9]+']

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  advisories:
    uses: ./.github/workflows/advisories.yml

  # The job ci covers the parts containers and workflows. The parts drill and speed need an idle machine.
  checks:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        part: [bugs, console, coverage, etcd, fuzz, java, libraries, oldest, packages, peers, plugin, procedures, processes, quick, seeds, sim, stores, upgrades]
    uses: ./.github/workflows/script.yml
    with:
      command: .ci/release ${{ matrix.part }}

  # Installs and runs dependencies, so it has no right to publish.
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    outputs:
      image: ${{ steps.names.outputs.image }}
      version: ${{ steps.names.outputs.version }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - id: names
        run: |
          echo "image=ghcr.io/${GITHUB_REPOSITORY,,}" >> "$GITHUB_OUTPUT"
          echo "version=${GITHUB_REF_NAME#v}" >> "$GITHUB_OUTPUT"
      - run: >-
          npm run release -- --out "$RUNNER_TEMP/release" --tag "$GITHUB_REF_NAME" --image "$IMAGE"
          --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
        env:
          IMAGE: ${{ steps.names.outputs.image }}
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: ${{ runner.temp }}/release

  image:
    needs: [build, ci, checks, advisories]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - id: push
        uses: docker/build-push-action@v7
        with:
          context: .
          file: examples/compose/Dockerfile
          tags: ${{ needs.build.outputs.image }}:${{ needs.build.outputs.version }}
          provenance: mode=max
          sbom: true
          push: true
      - uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ needs.build.outputs.image }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true

  # npm takes each version only once. With a job for each package, a failed one can be run again alone.
  npm:
    needs: [build, image]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      id-token: write
    strategy:
      fail-fast: false
      matrix:
        package: [fastify-seata, fastify-seata-client]
    steps:
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: npm publish "./$FILE" --provenance --access public --tag "$DIST_TAG"
        env:
          # A plain install must not get a release candidate.
          DIST_TAG: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}
          FILE: ${{ matrix.package }}-${{ needs.build.outputs.version }}.tgz

  files:
    needs: npm
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - uses: actions/attest-build-provenance@v4
        with:
          subject-checksums: SHA256SUMS
      - run: >-
          gh release create "$GITHUB_REF_NAME" ./* --repo "$GITHUB_REPOSITORY" --verify-tag --prerelease="$IS_CANDIDATE"
          --notes "See the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/CHANGELOG.md)."
        env:
          IS_CANDIDATE: ${{ contains(github.ref_name, '-') }}
          GH_TOKEN: ${{ github.token }}
