name: weekly
on:
  schedule:
    - cron: 17 5 * * 0
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        arguments:
          - release packaging
          - release kubeadm
          - release upgrades
          - release mutants
          - release sweep
          - release variations
    uses: ./.github/workflows/run.yaml
    with:
      arguments: ${{ matrix.arguments }}
