# Update the stacks in the backend to main: a preview, the approval, and an update that does what the preview showed
# (docs/how-to/pr-checks.md). The stack dev is not one of them: each developer has a local one.
name: Up

on:
  push:
    branches: [main]
  # Start it by hand to renew certificates, when the workflow Certificates fails.
  workflow_dispatch:

permissions:
  contents: read

jobs:
  preview:
    # Somebody may start it by hand on another branch.
    if: github.ref == 'refs/heads/main'
    strategy:
      matrix:
        stack: [prod] # for example [staging, prod]
    runs-on: ubuntu-latest
    # It has the same secrets as the environment of the update, but nobody must approve. So only main may use it.
    environment: ${{ matrix.stack }}-plan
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
      - name: Write the kubeconfig
        run: |
          umask 077
          printenv CONTENT > "$RUNNER_TEMP/kubeconfig"
          echo "KUBECONFIG=$RUNNER_TEMP/kubeconfig" >> "$GITHUB_ENV"
        env:
          CONTENT: ${{ secrets.KUBECONFIG }}
      - run: make preview STACK="$STACK" CLUSTER=current COMMENT=preview.md
        env:
          STACK: ${{ matrix.stack }}
          PULUMI_BACKEND_URL: ${{ vars.PULUMI_BACKEND_URL || 'https://api.pulumi.com' }}
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
          PULUMI_CONFIG_PASSPHRASE: ${{ secrets[format('PULUMI_CONFIG_PASSPHRASE_{0}', matrix.stack)] }}
      # Those who approve read the preview in the run's summary.
      - if: success() || failure()
        run: cat preview.md >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: preview-${{ matrix.stack }}
          path: preview.md

  up:
    needs: preview
    strategy:
      # Update one stack after the other, in this order, and stop at the first failure.
      max-parallel: 1
      matrix:
        stack: [prod]
    runs-on: ubuntu-latest
    # The environment has the secrets, and the people who must approve.
    environment: ${{ matrix.stack }}
    # Never cancel an update: it would leave the stack locked. A newer commit waits; of several waiting runs, GitHub keeps
    # the newest. For the same reason there is no timeout-minutes: Pulumi itself fails if a resource does not become ready.
    concurrency:
      group: up-${{ matrix.stack }}
      cancel-in-progress: false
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
      - name: Write the kubeconfig
        run: |
          umask 077
          printenv CONTENT > "$RUNNER_TEMP/kubeconfig"
          echo "KUBECONFIG=$RUNNER_TEMP/kubeconfig" >> "$GITHUB_ENV"
        env:
          CONTENT: ${{ secrets.KUBECONFIG }}
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: preview-${{ matrix.stack }}
          path: approved
      # Refuse the update if it would differ from what was approved.
      - run: make preview STACK="$STACK" CLUSTER=current APPROVED=approved/preview.md
        env:
          STACK: ${{ matrix.stack }}
          PULUMI_BACKEND_URL: ${{ vars.PULUMI_BACKEND_URL || 'https://api.pulumi.com' }}
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
          PULUMI_CONFIG_PASSPHRASE: ${{ secrets[format('PULUMI_CONFIG_PASSPHRASE_{0}', matrix.stack)] }}
      - uses: pulumi/actions@8e5e406f4007fca908480587cb9893c07090f58d # v7.0.0
        with:
          command: up
          stack-name: ${{ matrix.stack }}
          policyPacks: policy
          refresh: true
          suppress-outputs: true
          cloud-url: ${{ vars.PULUMI_BACKEND_URL }}
          pulumi-version: 3.280.0
        env:
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
          PULUMI_CONFIG_PASSPHRASE: ${{ secrets[format('PULUMI_CONFIG_PASSPHRASE_{0}', matrix.stack)] }}
