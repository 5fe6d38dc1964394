// A new command fails here until uses.ts has it. every-command.slow.test.ts runs the uses.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { listedCommands } from "../../../src/cli/core/command.ts";
import { parametersOf } from "../../../src/cli/core/parameters.ts";
import { buildProgram } from "../../../src/cli/program.ts";
import { namedKinds } from "./named-kinds.ts";
import { uses } from "./uses.ts";

/** The placeholders that name nothing which the region could list. */
const otherKinds = new Set(
  `|risk|action|address|application|arn|backup|change|characters|cidr|cluster-id|command|count|days|decision
  |destination|dialect|digits|dir|dir|s3-url|duration|engine|expression|field|file|folder|format|grouping|hex|host:port
  |host[:port]|hours|id|id=host[:port]|json|key|key=file|key=value|kind|kind/name|label|level|month|name
  |name=value|number|octal|order|outcome|path|pattern|position|profile|project|resource
  |revision|sha1|shell|source|state|step|subject|template|text|time|token|type|url|user:group
  |variable=reference|variable=value|version`.split(/\s*\|/),
).add("dir|s3-url");

describe("every command", () => {
  it("has a use, and placeholders that say what it names", async () => {
    const commands = listedCommands(await buildProgram(() => true));

    assert.deepEqual(commands.map(({ path }) => path).sort(), Object.keys(uses).sort());
    const kinds = commands.flatMap((command) => parametersOf(command).map(({ kind }) => kind));
    const unknown = kinds.filter((kind) => !namedKinds.includes(kind) && !otherKinds.has(kind));
    assert.deepEqual(unknown, []);
  });
});
