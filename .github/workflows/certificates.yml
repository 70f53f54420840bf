# Alarm for certificates: Pulumi renews certificates only when it runs. This workflow fails if a certificate in a stack's
# outputs expires soon. Then start the workflow Up by hand, or renew your own CA (docs/how-to/own-ca.md).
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

  expiry:
    strategy:
      fail-fast: false
      matrix:
        stack: [prod] # the stacks in the backend
    runs-on: ubuntu-latest
    # Only main may use this environment, and nobody must approve.
    environment: ${{ matrix.stack }}-plan
    # Differs from the group of the workflow Up, because GitHub would cancel an update that waits in the same group.
    concurrency:
      group: certificates-${{ matrix.stack }}
      cancel-in-progress: true
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # Without a command, the action only installs Pulumi.
      - uses: pulumi/actions@8e5e406f4007fca908480587cb9893c07090f58d # v7.0.0
        with:
          pulumi-version: 3.280.0
      # The state has these outputs in plain text, so this step needs no passphrase.
      - shell: bash
        run: |
          trap 'echo "::error::The expiry is unknown. If the last update did not finish, start the workflow Up"' ERR
          outputs=$(pulumi stack export --stack "$STACK" | jq '.deployment.resources[] | select(.type == "pulumi:pulumi:Stack").outputs')
          # This output is empty if cert-manager renews the agents' certificates.
          agents=$(jq --exit-status --raw-output .serverCertificateExpiry <<< "$outputs")
          cas=$(jq --raw-output .caCertificate <<< "$outputs" | openssl crl2pkcs7 -nocrl -certfile /dev/stdin |
            openssl pkcs7 -print_certs -text -noout | grep -oP 'Not After : \K.*')
          check() {
            end=$(date --date "$2" +%s)
            [ "$end" -gt "$(date --date "+$DAYS days" +%s)" ] || { echo "::error::$1 expires at $2: $3"; exit 1; }
          }
          while read -r expiry; do
            check "A CA certificate" "$expiry" "start the workflow Up, or renew your own CA"
          done <<< "$cas"
          [ -z "$agents" ] || check "The servers' certificate" "$agents" "start the workflow Up"
        env:
          DAYS: 30
          STACK: ${{ matrix.stack }}
          PULUMI_BACKEND_URL: ${{ vars.PULUMI_BACKEND_URL || 'https://api.pulumi.com' }}
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
