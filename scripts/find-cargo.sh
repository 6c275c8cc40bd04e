# Sourced by the scripts that build. A shell that was open while rustup ran does not have cargo in its
# PATH yet.
# shellcheck shell=bash
command -v cargo >/dev/null || PATH=$PATH:${CARGO_HOME:-$HOME/.cargo}/bin
if ! command -v cargo >/dev/null; then
    echo "$0: cargo is missing; install Rust from https://rustup.rs" >&2
    exit 1
fi

# An old cargo would only say that it cannot parse the manifest.
require_rust_version() {
    local needed found
    needed=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' "$(dirname "${BASH_SOURCE[0]}")/../Cargo.toml")
    if ! found=$("${RUSTC:-rustc}" --version); then
        echo "$0: rustc does not run; install Rust $needed or later from https://rustup.rs" >&2
        exit 1
    fi
    if ! printf '%s\n' "rustc $needed" "$found" | sort --version-sort --check=quiet; then
        echo "$0: Rust $needed or later is needed, but this is $found;" \
            "run \`rustup update\`, or install it from https://rustup.rs" >&2
        exit 1
    fi
}
require_rust_version
