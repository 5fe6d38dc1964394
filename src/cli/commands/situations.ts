// The help of `region` and `cluster`. An operator reads it on a bad day, so it begins with the
// commands for that day, grouped by situation, and says of each whether it changes something.
import { assert } from "../../base/assert.ts";
import type { CommandPath } from "../../contract/commands/remedy.ts";
import type { CliCommand } from "../core/command.ts";

type OperatorPath = Extract<CommandPath, `region ${string}` | `cluster ${string}`>;

const effects: Readonly<Record<OperatorPath, "reads" | "changes">> = {
  "region status": "reads",
  "region readiness": "reads",
  "region failover": "changes",
  "region failback": "changes",
  "region switchover": "changes",
  "region compare": "changes",
  "region forget": "changes",
  "region invite": "changes",
  "region join": "changes",
  "region protect": "changes",
  "region unprotect": "changes",
  "region rules": "reads",
  "region stand-in enable": "changes",
  "region stand-in disable": "changes",
  "region identities show": "reads",
  "region identities share": "changes",
  "region identities follow": "changes",
  "region orphans list": "reads",
  "region orphans show": "reads",
  "region orphans adopt": "changes",
  "region orphans delete": "changes",
  "cluster members": "reads",
  "cluster wait": "reads",
  "cluster add": "changes",
  "cluster replace": "changes",
  "cluster remove": "changes",
  "cluster inspect": "reads",
  "cluster force-new-cluster": "changes",
  "cluster resume": "changes",
  "cluster reinstate": "changes",
  "cluster make-administrator": "changes",
  "cluster exposed": "reads",
  "cluster transfer": "changes",
  "cluster promote": "changes",
  "cluster rotate-ca": "changes",
  "cluster move-keys": "changes",
  "cluster tokens": "reads",
  "cluster revoke-token": "changes",
  "cluster init": "changes",
  "cluster credentials": "reads",
};

/** By heading, the subcommands in the order in which an operator needs them. */
const situations = {
  region: {
    "When a region is down:": ["status", "failover"],
    "When it has returned:": ["failback", "orphans"],
    "After a restore, a loss or a theft:": ["compare", "forget"],
    "For planned maintenance:": ["readiness", "switchover"],
    "To set up replication:": [
      "invite",
      "join",
      "protect",
      "unprotect",
      "rules",
      "stand-in",
      "identities",
    ],
  },
  cluster: {
    "When a node is down:": ["members", "add", "replace", "remove"],
    "When most nodes are lost:": ["inspect", "force-new-cluster", "resume", "reinstate"],
    "When credentials are lost or stolen:": ["make-administrator", "exposed"],
    "For planned maintenance:": [
      "wait",
      "transfer",
      "promote",
      "rotate-ca",
      "move-keys",
      "tokens",
      "revoke-token",
    ],
    "To set up a region:": ["init", "credentials"],
  },
} as const;

/** Returns the commands of one group in the order of its help, with their headings and effects. */
export function arrangeBySituation(
  group: keyof typeof situations,
  commands: readonly CliCommand[],
): readonly CliCommand[] {
  const byPath = new Map(commands.map((command) => [command.path, command]));
  for (const command of commands.filter(({ path }) => path !== group)) {
    // An inner group, such as "region orphans", has the effects of its commands.
    const own = Object.entries(effects)
      .filter(([path]) => `${path} `.startsWith(`${command.path} `))
      .map(([, effect]) => effect);
    command.summary(`[${[...new Set(own)].join(", ")}] ${command.description()}`);
  }
  const arranged: CliCommand[] = [];
  for (const [heading, names] of Object.entries<readonly string[]>(situations[group])) {
    for (const name of names) {
      const command = byPath.get(`${group} ${name}`);
      assert(command !== undefined, "the help names only commands that exist");
      arranged.push(command.helpGroup(heading));
    }
  }
  return [...arranged, ...commands.filter((command) => !arranged.includes(command))];
}
