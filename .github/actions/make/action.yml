name: make
description: Run make as root, which the local Kubernetes needs, and keep the toolchain between runs.

inputs:
  arguments:
    description: The target and its variables
    required: true

runs:
  using: composite
  steps:
    - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
      with:
        python-version: "3.11"
    # For jq 1.8, and for the level `release`.
    - shell: bash
      run: |
        "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba=2.9.0
        echo "$RUNNER_TEMP/mamba/bin" >> "$GITHUB_PATH"
    # Only `make test` saves the cache: one for each scenario would exceed a repository's limit of 10 GB.
    - if: ${{ !startsWith(inputs.arguments, 'test') }}
      uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ~/.cache/consul-cluster/parts
        key: toolchain-${{ hashFiles('tools/toolchain/**', '!**/*.pyc', 'tests/**/parts.txt') }}
    - if: startsWith(inputs.arguments, 'test')
      uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ~/.cache/consul-cluster/parts
        key: toolchain-${{ hashFiles('tools/toolchain/**', '!**/*.pyc', 'tests/**/parts.txt') }}
    - shell: bash
      run: |
        cache=~/.cache/consul-cluster
        mkdir -p "$cache"
        sudo env "PATH=$PATH" "CONSUL_CLUSTER_CACHE=$cache" make $ARGUMENTS
        # The cache is saved without root.
        sudo chown --recursive "$USER" "$cache"
      env:
        ARGUMENTS: ${{ inputs.arguments }}
