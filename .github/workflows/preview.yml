# Preview a pull request: what it changes, and whether the settings, the component and the policies allow it.
name: Preview

on:
  pull_request:

permissions:
  contents: read

jobs:
  lint:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.11"
      - run: make lint

  # Needs no secrets and no backend, so it runs for forks too. Each stack is previewed as a new one: see the summary.
  check:
    strategy:
      fail-fast: false
      matrix:
        stack: [dev, prod]
    runs-on: ubuntu-latest
    concurrency:
      group: check-${{ github.ref }}-${{ matrix.stack }}
      cancel-in-progress: true
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.11"
      - run: make packages
      # Without a command, the action only installs Pulumi.
      - uses: pulumi/actions@8e5e406f4007fca908480587cb9893c07090f58d # v7.0.0
        with:
          pulumi-version: 3.280.0
      - run: make preview STACK="$STACK" COMMENT="$GITHUB_STEP_SUMMARY"
        env:
          STACK: ${{ matrix.stack }}

  # Compares with the state in the backend, and comments on the pull request. Forks and Dependabot get no secrets.
  preview:
    needs: check
    if: github.event.pull_request.head.repo.full_name == github.repository && github.actor != 'dependabot[bot]'
    strategy:
      fail-fast: false
      matrix:
        stack: [prod] # the stacks in the backend
    runs-on: ubuntu-latest
    # The pull request's code runs with the secrets of this environment, so the environment must require a reviewer
    # (docs/how-to/pr-checks.md).
    environment: ${{ matrix.stack }}-preview
    permissions:
      contents: read
      pull-requests: write
    # A preview changes nothing and takes no lock, so a newer commit may cancel it.
    concurrency:
      group: preview-${{ github.ref }}-${{ matrix.stack }}
      cancel-in-progress: true
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.11"
      - run: make packages
      - uses: pulumi/actions@8e5e406f4007fca908480587cb9893c07090f58d # v7.0.0
        with:
          pulumi-version: 3.280.0
      - run: make preview STACK="$STACK" COMMENT=preview.md
        env:
          STACK: ${{ matrix.stack }}
          PULUMI_BACKEND_URL: ${{ vars.PULUMI_BACKEND_URL || 'https://api.pulumi.com' }}
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
          PULUMI_CONFIG_PASSPHRASE: ${{ secrets[format('PULUMI_CONFIG_PASSPHRASE_{0}', matrix.stack)] }}
      - if: ${{ !cancelled() && hashFiles('preview.md') != '' }}
        run: gh pr comment "$PULL_REQUEST" --body-file preview.md
        env:
          PULL_REQUEST: ${{ github.event.pull_request.html_url }}
          GH_TOKEN: ${{ github.token }}
