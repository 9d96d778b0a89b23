#!/bin/sh
# Run by `npm ci` and `npm install` in the checkout.
set -eu
cd "$(dirname "$0")/../../.."
sh packages/cli/build/link-node.sh
PATH=$PWD/node_modules/.bin:$PATH
node packages/cli/build/bundle.ts
exec node packages/cli/build/libraries.ts
