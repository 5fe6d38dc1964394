// Writes the fixture of the next release with this checkout's build, and what that observed in it.
//
//   node test/release/write-fixture.ts test/release/fixtures/VERSION
//
// A fixture is never written again, so only the newest one's contents have code that writes them.
// The others hold:
//
// - 0.1.0: two linked regions of one node with their configuration, data and audit files; a backup.
// - 0.2.0: the directory of `holdfast server init` with its audit files; a backup; a profile.
// - 0.2.0-lagging: the data of three nodes, of which one lacks a change of each kind that later
//   levels apply differently.
// - 0.3.0: the directory of a node with a team; a backup; an audit archive; a project file.
// - 0.4.0: all of that after a failover and a theft, with a leased secret.
// - 0.5.0: a node with variables; a project of version 2; a backup; a profile.
// - 0.6.0: all of that with definitions, proposals, a standby and an offline copy.
// - 0.7.0: two regions with sites, shares, both forms of audit record and an open takeover.
// - 0.8.0: two regions with protection, an owner, a service token and keys that applications use.
// - 0.9.0: two regions that answer for a lost one, with a trusted workload and a sync.
import assert from "node:assert/strict";
import { packageFolder } from "../../src/base/package-folder.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { commandLinesOf, readManual, rejectedBy } from "./command-lines.ts";
import { saveFile, saveFixture } from "./copy-fixture.ts";
import { Site } from "./level-16-contents.ts";
import { writeLevel19 } from "./level-19-contents.ts";
import { observeNodeFiles } from "./observations.ts";

const target = process.argv[2] ?? assert.fail("Name the fixture's folder.");
await using folder = await temporaryFolder();
const home = folder.path;

const program = await buildProgram(() => true);
const lines = commandLinesOf(program, readManual(packageFolder()));
assert.deepEqual(await rejectedBy(program, lines), []);
saveFile({ home, target }, "command-lines.txt", `${lines.join("\n")}\n`);

// The data is so old that the tests do not change as the fixture ages.
const ageDays = 400;
const ageMs = ageDays * 86_400_000;
const observed = await writeLevel19(new Site(holdfastProgram, home, Date.now() - ageMs), ageDays);
saveFixture(home, target);
const files = await observeNodeFiles(holdfastProgram, home);
const writtenAt = Date.now() - ageMs;
saveFile({ home, target }, "observed.json", JSON.stringify({ ...observed, files, writtenAt }));
