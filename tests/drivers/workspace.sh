# Copies the driver tests and the soak workloads to $work/node, where their packages are installed.
# Source it in the root of the repository.
# shellcheck shell=bash
work=$(realpath -m "${DRIVERS_WORK:-${CARGO_TARGET_DIR:-target}/drivers}")
export DRIVERS_ROOT=$PWD DRIVERS_WORK=$work

install_packages() (
    cd "$1" || exit
    cmp -s package-lock.json node_modules/.installed && return
    # Peer dependencies, such as React, serve only user interfaces.
    npm ci --loglevel=error --ignore-scripts --legacy-peer-deps --no-audit --no-fund &&
        cp package-lock.json node_modules/.installed
)

mkdir -p "$work/node/soak"
rm -f "$work"/node/*.{mjs,py} "$work"/node/*/*.mjs
cp -R tests/drivers/* docs/{drivers,orms}.md "$work/node"
cp tests/soak/*.mjs "$work/node/soak"
