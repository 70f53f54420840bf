# For a pull request: the gate, and the manual's first steps on kind. Each night and before a release: also every other scenario.
name: Tests

on:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: tests-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    outputs:
      scenarios: ${{ steps.list.outputs.scenarios }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # without credentials, a test cannot fetch an earlier version from a private repository
      - id: list
        run: |
          python3 -c 'import json, pathlib; print("scenarios=" + json.dumps([file.parent.name for file in pathlib.Path("tests").glob("*/*/parts.txt") if file.parts[1] != "gate"]))' >> "$GITHUB_OUTPUT"
      - uses: ./.github/actions/make
        with:
          arguments: test e2e AREA=gate

  scenario:
    needs: test # which fills the cache
    if: ${{ !cancelled() && github.event_name != 'pull_request' }}
    strategy:
      fail-fast: false
      matrix:
        scenario: ${{ fromJSON(needs.test.outputs.scenarios) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: ./.github/actions/make
        with:
          arguments: e2e AREA=${{ matrix.scenario }}

  # The only job with the official images and the pinned release of Pulumi.
  kind:
    strategy:
      fail-fast: false
      matrix:
        first: ["", "hashicorp/consul:1.22.7"]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.11"
      - uses: pulumi/actions@8e5e406f4007fca908480587cb9893c07090f58d # v7.0.0
        with:
          pulumi-version: 3.280.0
      # The runner has Go and kubectl. The version of kind decides that of Kubernetes.
      - run: |
          GOBIN="$RUNNER_TEMP/bin" go install -C tools/toolchain/go/kind sigs.k8s.io/kind
          echo "$RUNNER_TEMP/bin" >> "$GITHUB_PATH"
      - if: matrix.first
        run: |
          cp examples/kind/Pulumi.dev.yaml Pulumi.kind.yaml
          echo "  consul-cluster:image: $FIRST" >> Pulumi.kind.yaml
        env:
          FIRST: ${{ matrix.first }}
      - run: make up CLUSTER=kind
      - run: |
          environment=$(make -s env CLUSTER=kind)
          eval "$environment"
          bash tests/first_steps.sh kind
      - run: make down CLUSTER=kind
