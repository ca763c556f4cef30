name: Audit

on:
  push:
    branches: [main]
  pull_request:
    paths: [package-lock.json]
  # An advisory can appear without a commit.
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  bundled-libraries:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - uses: actions/setup-node@v4
        with: { node-version: 24, cache: npm }
      - name: Install the libraries, and build
        run: npm ci
      - run: npm run audit
