# Builds the tarball and the container image of a tag, and keeps both with the run. It publishes to no registry.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/checks.yml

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
          node-version: "22"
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
