// Faults that the oracle must find, each with a seed that finds it. A change of the workload moves
// the seeds.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { PlantedBug } from "../../../simulation/planted-bugs.ts";
import { plant } from "../../../simulation/planted-hunt.ts";
import type { judge } from "./oracle.ts";
import type { scriptOf } from "./script.ts";

interface Mutant extends PlantedBug {
  readonly seed: number;
  readonly finding: RegExp;
  /** It needs more regions or a theft. */
  readonly hasTwists?: true;
}

export const mutants: readonly Mutant[] = [
  {
    name: "a rebuilt region is trusted by its name",
    file: "src/features/replication/peer-gaps.ts",
    find: "rebuilt: isShared && isEmpty",
    replace: "rebuilt: false",
    seed: 42,
    finding: /the failback does not complete/,
  },
  {
    name: "a failback overlooks new secrets",
    file: "src/features/replication/operations/failback-review.ts",
    find: "this.#request.keepNew !== true || isReplica(secret)",
    replace: "isReplica(secret)",
    seed: 1,
    finding: /the failback succeeds, and these are not back[^]*'new\//,
  },
  {
    name: "a session is valid only in its region",
    file: "src/core/services/access/manage-sessions.ts",
    find: "const key = deps.access.known.sessionKey();",
    replace: "const key = undefined;",
    seed: 1,
    finding: /session \d+ is accepted: \(no\) with disasters/,
  },
  {
    name: "a sweep ignores the users of another region",
    file: "src/features/leases/sweep.ts",
    find: "await adopt(store, others);",
    replace: "",
    seed: 1,
    finding: /databaseUsers/,
  },
  {
    name: "a failover asks no other region",
    file: "src/features/replication/operations/consult-regions.ts",
    find: "region !== this.#lost &&",
    replace: "false &&",
    seed: 19,
    finding: /with disasters|lost nothing, and has orphans|the failback does not complete/,
    hasTwists: true,
  },
  {
    name: "a failback returns a secret to its previous primary",
    file: "src/features/replication/move-primaries.ts",
    find: "return { began };",
    replace: "return {};",
    seed: 9,
    finding: /the failback (succeeds, and these are not back|does not complete)/,
    hasTwists: true,
  },
  {
    name: "a region with new keys overwrites a removal from a group",
    file: "src/core/services/access/narrowings.ts",
    find: "withoutGroup(records, own, name)",
    replace: "own",
    seed: 384,
    finding: /user\/member reads/,
    hasTwists: true,
  },
];

/** The differences that a seed shows in a copy of the sources with the mutant. */
export async function differencesWith(mutant: Mutant, seed: number): Promise<readonly string[]> {
  const folder = plant(mutant, ["test", "cluster"]);
  const load = (file: string): Promise<unknown> =>
    import(pathToFileURL(join(folder, "test/features/replication/oracle", file)).href);
  try {
    const oracle = (await load("oracle.ts")) as { judge: typeof judge };
    const script = (await load("script.ts")) as Record<
      "scriptOf" | "plainScriptOf",
      typeof scriptOf
    >;
    // A lease check ends the run, and would hide the finding that another mutant is there for.
    const entries = (mutant.hasTwists ? script.scriptOf : script.plainScriptOf)(seed).filter(
      (entry) =>
        mutant.file.startsWith("src/features/leases/") ||
        entry.kind !== "step" ||
        entry.state !== "leases",
    );
    return (await oracle.judge(entries)).differences;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
