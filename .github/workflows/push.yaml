name: push
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/run.yaml
    with:
      arguments: --base=${{ github.event.pull_request.base.sha || github.event.before }}
