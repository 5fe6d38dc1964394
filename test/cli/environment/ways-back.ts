// Gives several applications the same random history, and reverses its last step in each by another
// command. All must end alike, and no value may be less secret than it was before that step.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { Chance } from "../../fuzz/chance.ts";
import type { DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

interface Step {
  readonly line: string;
  /** The one secret that it changes. */
  readonly secret: string;
}

export interface Past extends Step {
  readonly space: Workspace;
  readonly at: string;
}

interface Row {
  readonly Name: string;
  readonly Value: string;
  readonly Setting: boolean;
}

const names = ["A", "B"];

function chooseStep(chance: Chance): Step {
  const secret = chance.pick(names);
  const value = chance.pick(["3000", "true", "pw-9f8e7d6c5b4a", "pw-1a2b3c4d5e6f"]);
  const use = chance.pick(["--use", "--remove-use"]);
  return chance.pick([
    { secret, line: `set -e APP/dev/ ${secret}=${value}` },
    { secret, line: `set -e APP/dev/ ${secret}=${value}` },
    { secret, line: `set -e APP/dev/ ${secret}=${value} --plain` },
    { secret, line: `unset -e APP/dev/ ${secret}` },
    { secret: ".environment", line: `env update APP/dev/ ${use} APP/keys/MAIL` },
  ]);
}

async function parse<Shape>(space: Workspace, line: string): Promise<Shape> {
  const output = await space.typed(`${line} -o json`);
  return JSON.parse(output.slice(output.indexOf("{"))) as Shape;
}

async function findIds({ space, secret }: Past): Promise<Record<"ofRow" | "ofEntry", string>> {
  type Rows = Record<"Changes" | "Entries", { ChangeId: string }[]>;
  const { Changes } = await parse<Rows>(space, "history -e APP/dev/");
  const { Entries } = await parse<Rows>(space, `secret history APP/dev/${secret}`);
  return { ofRow: String(Changes[0]?.ChangeId), ofEntry: String(Entries[0]?.ChangeId) };
}

/** Goes back, and accepts a hazard if it meets one. */
type Way = (past: Past) => Promise<{ exitCode: number; isHazard: boolean; output: string }>;

function typed(toLine: (past: Past) => string | Promise<string>): Way {
  return async (past) => {
    const line = `${await toLine(past)} --yes`;
    const attempt = await past.space.here(line);
    const isHazard = attempt.output.includes("add --force");
    return { isHazard, ...(isHazard ? await past.space.here(`${line} --force`) : attempt) };
  };
}

export const undo = typed(async (past) => `undo ${(await findIds(past)).ofRow} -e APP/dev/`);

const commands: Record<string, Way> = {
  undo,
  "undo --secret": typed(
    async (past) => `undo ${(await findIds(past)).ofEntry} --secret APP/dev/${past.secret}`,
  ),
  "restore -e": typed(({ at }) => `restore -e APP/dev/ --at ${at} --delete-new`),
  "restore --prefix": typed(({ at }) => `restore --prefix APP/dev/ --at ${at} --delete-new`),
  "secret rollback": typed(({ secret, at }) => `secret rollback APP/dev/${secret} --at ${at}`),
};

async function observe(space: Workspace) {
  const { Variables } = await parse<{ Variables: Row[] }>(space, "list -e APP/dev/ --show-values");
  const rows = Variables.map(({ Name, Value, Setting }) => ({ Name, Value, Setting }));
  return { rows, definition: await space.stored("dev/.environment") };
}

async function tick(): Promise<string> {
  const start = Date.now();
  while (Date.now() < start + 2) await pause(1);
  return new Date(start + 1).toISOString();
}

/** Returns the kind of step that was reversed. */
export async function playWaysBack(node: DevNode, seed: number, ways = commands): Promise<string> {
  const chance = new Chance(seed, 0);
  const steps = Array.from({ length: 4 }, () => chooseStep(chance));
  const last = chooseStep(chance);
  const story = `Seed ${seed}:\n${[...steps, last].map(({ line }) => line).join("\n")}\n`;
  let first: object | undefined;
  let kind = "nothing";
  for (const [way, goBack] of Object.entries(ways)) {
    const space = new Workspace(node);
    await space.store({ "keys/MAIL": "m" });
    await space.typed("env create APP/dev/ --use APP/keys/MAIL --yes");
    await space.typed("set -e APP/dev/ KEPT=1 A=pw-0f1e2d3c4b5a --yes");
    // A step that does not apply, such as the removal of a missing variable, changes nothing.
    for (const { line } of steps) await space.here(`${line} --yes --force`);
    const before = await observe(space);
    const at = await tick();
    await space.here(`${last.line} --yes --force`);
    const changed = await observe(space);
    if (JSON.stringify(changed) === JSON.stringify(before)) return kind;
    const isSameNames = changed.rows.length === before.rows.length;
    // A rollback neither deletes a secret nor cancels a deletion.
    if (way === "secret rollback" && !isSameNames) continue;

    const { exitCode, isHazard, output } = await goBack({ ...last, space, at });

    const after = await observe(space);
    const result = { exitCode, isHazard, ...after };
    first ??= result;
    assert.deepEqual(result, first, `${story}${way} differs from undo: ${output}`);
    const isRefused = last.line.includes("--remove-use");
    assert.equal(exitCode, Number(isRefused), story + output);
    const values = ({ rows, definition }: typeof after) => [rows.map((it) => it.Value), definition];
    assert.deepEqual(values(after), values(isRefused ? changed : before), story + output);
    const opened = after.rows.filter(({ Setting }, row) => Setting && !before.rows[row]?.Setting);
    assert.deepEqual(opened, [], `${story}${way} made a secret a setting`);
    kind = isRefused ? "declaration" : isSameNames ? "change" : "addition or removal";
  }
  return kind;
}
