# Release main: write the version into CHANGELOG.md, pyproject.toml and the documentation, tag the commit, and publish the
# notes. `pip install` and `pulumi package add` find the component by the tag (docs/how-to/other-languages.md).
name: Release

on:
  workflow_dispatch:
    inputs:
      version:
        description: Three numbers, such as 1.2.0
        required: true

permissions:
  contents: read

jobs:
  tests:
    if: github.ref == 'refs/heads/main'
    uses: ./.github/workflows/tests.yml

  release:
    needs: tests
    if: github.ref == 'refs/heads/main'
    runs-on: ubuntu-latest
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # `git push` uses this deploy key, which a ruleset can let push to main. Without it, `git push` uses the job's token.
          ssh-key: ${{ secrets.RELEASE_KEY }}
      - run: |
          python3 -m tools.release "$VERSION" > "$RUNNER_TEMP/notes.md"
          git config user.name "github-actions[bot]"
          git config user.email "41898282+github-actions[bot]@users.noreply.github.com"
          git commit --all --message "Release $VERSION"
          git tag "v$VERSION"
          git push --atomic origin main "v$VERSION"
          gh release create "v$VERSION" --verify-tag --title "$VERSION" --notes-file "$RUNNER_TEMP/notes.md"
        env:
          VERSION: ${{ inputs.version }}
          GH_TOKEN: ${{ github.token }}
