#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Builds a crate into /cluster. Its build script takes the steps, and the compiler runs after the moves.
# needs: cargo rustc
mkdir src
printf '%s\n' '[package]' 'name = "sum"' 'version = "1.0.0"' '[profile.dev]' 'debug = false' >Cargo.toml
cat >build.rs <<'END'
fn main() {
    let status = std::process::Command::new("sh").args(&["-c", "pace | paste -sd + >src/sum.rs"]).status();
    assert!(status.unwrap().success());
}
END
echo 'fn main() { println!("{}", include!("sum.rs")); }' >src/main.rs
cargo build --quiet --offline --target-dir "$SHARED/.target"
"$SHARED/.target/debug/sum"
