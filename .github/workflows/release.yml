# Checks a tag, builds its tarball and container image, and attaches the tarball to the tag's release. It publishes to no registry.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    # The same machine as for the gate in checks.yml.
    container:
      image: node:26-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - run: npm run test:release

  build:
    needs: checks
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: "26"
      - run: npm pack --pack-destination deploy
      - run: docker build --tag "isthmus:$GITHUB_REF_NAME" deploy
      - run: docker run --rm "isthmus:$GITHUB_REF_NAME" --version
      - run: docker save --output deploy/isthmus-image.tar "isthmus:$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: isthmus-${{ github.ref_name }}
          path: |
            deploy/isthmus-*.tgz
            deploy/isthmus-image.tar
          if-no-files-found: error

  # Only this job may write to the repository, and it runs no code of the project or its dependencies.
  attach:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: isthmus-${{ github.ref_name }}
      - run: |
          tarball="isthmus-${GITHUB_REF_NAME#v}.tgz"
          if [ ! -f "$tarball" ]; then
            echo "the tag $GITHUB_REF_NAME is not the version in package.json" >&2
            exit 1
          fi
          if gh release view "$GITHUB_REF_NAME" > /dev/null; then
            gh release upload "$GITHUB_REF_NAME" "$tarball" --clobber
          else
            gh release create "$GITHUB_REF_NAME" "$tarball" --verify-tag --notes "Install it with: npm install -g ./$tarball"
          fi
