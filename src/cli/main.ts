#!/usr/bin/env node
// The `holdfast` command.
import { runProgram } from "#bundled/cli/program";

process.exitCode = await runProgram(process.argv.slice(2));
