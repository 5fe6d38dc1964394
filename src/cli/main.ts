#!/usr/bin/env -S node --
// The `holdfast` command, for scripts that name this file. The package's `bin` is the same program
// behind a CommonJS file, which starts faster (scripts/bundle-programs.mjs).
//
// Without the `--` above, Node.js would read the file of `run --env-file` itself, and apply its
// NODE_OPTIONS to Holdfast.
import { main } from "#bundled/cli/program";

await main();
