name: nightly
on:
  schedule:
    - cron: 17 2 * * *
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13]
    uses: ./.github/workflows/run.yaml
    with:
      arguments: all ${{ matrix.shard }}
