name: nightly
on:
  schedule:
    - cron: 17 2 * * *
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        arguments:
          - all
          - search --minutes 120
    uses: ./.github/workflows/run.yaml
    with:
      arguments: ${{ matrix.arguments }}
