#!/usr/bin/env bash
# Tests with packages that may have to be compiled when they are installed: zstd-napi, and better-sqlite3 for the broker in
# examples/sqlite-broker. If they cannot be installed here, the script prints this and succeeds.
set -eu
cd "$(dirname "${BASH_SOURCE[0]}")/.."

zstd=$(node -p 'require("./package.json").peerDependencies["zstd-napi"].replace("^", "")')
if ! node scripts/install.mjs "zstd-napi@$zstd" better-sqlite3@12.11.1; then
  echo "skipped: the packages cannot be installed here"
  exit 0
fi
export ISTHMUS_TEST_COMPILED=zstd-napi
npx vitest run test/core/entry/codecs.test.ts test/core/entry/batch.test.ts sqlite-broker
