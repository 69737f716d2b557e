# The README's first commands on a Mac. Quorate runs in production only on Linux.
name: macos
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  start:
    runs-on: macos-15
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: ^26.15
      - run: npm ci
      - name: Start three members, write, and read
        shell: bash
        run: |
          npm start >start.log 2>&1 &
          until grep -q '3 members are ready' start.log; do
            kill -0 $!
            sleep 1
          done
          node node/bin/quorate.js ctl put greeting hello
          test "$(node node/bin/quorate.js ctl get greeting --print-value-only)" = hello
          node src/client/examples/configuration.mjs
      - name: Show the logs
        if: failure() || cancelled()
        run: tail -n 50 start.log .quorate/*/*.log
