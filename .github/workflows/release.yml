name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # Each archive gets the Node.js of its runner, and is started there.
  archive:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - uses: actions/setup-node@v4
        with: { node-version: 24 }
      - run: npm ci && npm run archive
      - name: Run the archive without Node.js, and compare its version with the tag
        run: |
          mkdir "$RUNNER_TEMP/castle"
          tar -xzf castle-*.tar.gz -C "$RUNNER_TEMP/castle" --strip-components=1
          test "v$(env PATH="$RUNNER_TEMP/castle/bin" castle --version | cut -d+ -f1)" = "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: archive-${{ matrix.runner }}
          path: castle-*.tar.gz
          if-no-files-found: error

  release:
    needs: [ci, archive]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - uses: actions/setup-node@v4
        with: { node-version: 24 }
      - run: npm ci && npm pack
      - name: Install the package, and compare its version with the tag
        run: |
          npm install --global --prefix "$RUNNER_TEMP/castle" ./ephemeral-castle-*.tgz
          test "v$("$RUNNER_TEMP/castle/bin/castle" --version | cut -d+ -f1)" = "$GITHUB_REF_NAME"
      - uses: actions/download-artifact@v4
        with: { pattern: archive-*, merge-multiple: true }
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          sha256sum -- castle-*.tar.gz ephemeral-castle-*.tgz > SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes castle-*.tar.gz ephemeral-castle-*.tgz SHA256SUMS
      - name: Update the branch that npm installs from
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh auth setup-git
          git config user.name "$GITHUB_ACTOR"
          git config user.email "$GITHUB_ACTOR@users.noreply.github.com"
          if git ls-remote --exit-code --heads origin release; then git fetch origin release:release; fi
          node scripts/release-branch.js ephemeral-castle-*.tgz
          git push origin release
