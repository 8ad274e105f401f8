# Tests the default branch, publishes the version of its package.json on npm, and tags the commit.
# CONTRIBUTING.md has the checklist. npm's trusted publisher refers to this file by its name.
name: Release

on: workflow_dispatch

permissions: {}

concurrency: release

jobs:
  # The jobs that run the dependencies can neither publish nor tag.
  pack:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    permissions:
      contents: read
    outputs:
      tag: ${{ steps.version.outputs.tag }}
    steps:
      - uses: actions/checkout@v5
        with:
          # This also fetches the tags.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      - id: version
        name: Check the branch and the version
        env:
          DEFAULT_BRANCH: ${{ github.event.repository.default_branch }}
        run: |
          if [ "$GITHUB_REF" != "refs/heads/$DEFAULT_BRANCH" ]; then
            echo "::error::Start a release from $DEFAULT_BRANCH."
            exit 1
          fi
          tag=v$(node -p "require('./package.json').version")
          if git show-ref --quiet --verify "refs/tags/$tag"; then
            echo "::error::$tag is already released. Raise the version."
            exit 1
          fi
          echo "tag=$tag" >> "$GITHUB_OUTPUT"
      - run: npm ci
      # npm accepts provenance only if the package names the repository in which it was built.
      - id: address
        name: Add the repository's address to the package
        run: |
          url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          npm pkg set repository.type=git "repository.url=git+$url.git" "homepage=$url#readme" "bugs.url=$url/issues"
      - run: npm pack --quiet && npx publint run fenbu-*.tgz
      - uses: actions/upload-artifact@v6
        with:
          name: package
          path: fenbu-*.tgz
          if-no-files-found: error

  test:
    needs: pack
    permissions:
      contents: read
    uses: ./.github/workflows/ci.yml

  publish:
    needs: [pack, test]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    environment: npm
    permissions:
      id-token: write
    steps:
      # Trusted publishing needs npm 11.5.1 or later, which Node 24 includes.
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      - uses: actions/download-artifact@v7
        with:
          name: package
      - run: npm publish ./fenbu-*.tgz --provenance --access public

  # This comes last, so that a failed release leaves no tag.
  tag:
    needs: [pack, publish]
    runs-on: ubuntu-latest
    timeout-minutes: 5
    permissions:
      contents: write
    steps:
      - env:
          GH_TOKEN: ${{ github.token }}
          TAG: ${{ needs.pack.outputs.tag }}
        run: gh api "repos/$GITHUB_REPOSITORY/git/refs" -f "ref=refs/tags/$TAG" -f "sha=$GITHUB_SHA"
