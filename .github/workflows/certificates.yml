# Alarm for certificates: Pulumi renews certificates only when it runs. This workflow previews each stack, and fails if the
# preview has a change: a renewal is due, or the stack differs from main. If it fails, start the workflow Up by hand. It also
# fails if the stack has your own CA and you must renew it (docs/how-to/own-ca.md).
name: Certificates

on:
  schedule:
    - cron: "17 5 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Restart the 60 days after which GitHub disables this schedule (docs/how-to/pr-checks.md).
  stay-enabled:
    runs-on: ubuntu-latest
    permissions:
      actions: write
    steps:
      - run: gh api --method PUT "repos/$GITHUB_REPOSITORY/actions/workflows/certificates.yml/enable"
        env:
          GH_TOKEN: ${{ github.token }}

  expect-no-changes:
    strategy:
      fail-fast: false
      matrix:
        stack: [prod] # the stacks in the backend
    runs-on: ubuntu-latest
    environment: ${{ matrix.stack }}-preview
    # Differs from the group of the workflow Up, because GitHub would cancel an update that waits in the same group.
    concurrency:
      group: certificates-${{ matrix.stack }}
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
        id: preview
        with:
          command: preview
          stack-name: ${{ matrix.stack }}
          policyPacks: policy
          expect-no-changes: true
          suppress-outputs: true
          cloud-url: ${{ vars.PULUMI_BACKEND_URL }}
          pulumi-version: 3.280.0
        env:
          PULUMI_OPTION_REFRESH: "false" # this job has no kubeconfig
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
          PULUMI_CONFIG_PASSPHRASE: ${{ secrets[format('PULUMI_CONFIG_PASSPHRASE_{0}', matrix.stack)] }}
      # Nobody but you can renew your own CA, so its coming expiry is a warning, and no change.
      - run: '! grep "caCertificates.* expires at" <<< "$PREVIEW"'
        env:
          PREVIEW: ${{ steps.preview.outputs.output }}
