name: Virtual machines

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  official-images:
    strategy:
      fail-fast: false
      # The key tpm turns on UEFI and secure boot. The other one runs on BIOS.
      matrix: { key: [nodeID, tpm] }
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - uses: actions/setup-node@v4
        with: { node-version: 24, cache: npm }
      - uses: actions/setup-go@v5
        with: { go-version: "1.26", cache: false }
      - name: Free disk space for the machines
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - run: npm ci
      - name: Run the self-test, and create, upgrade and roll back a cluster from the Image Factory
        run: sudo env "PATH=$PATH" scripts/official-vms.sh ${{ matrix.key }}
