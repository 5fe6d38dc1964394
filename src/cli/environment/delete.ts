// `env delete`, which is one batch that the server checks.
import type { Command } from "commander";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { planDeletion } from "../../features/environments/shared/plan-definition.ts";
import { effectJson } from "../changes/effect.ts";
import { planLines, planRows } from "../changes/plan.ts";
import { CommandFailure, unlessDenied } from "../core/errors.ts";
import type { Output } from "../core/output.ts";
import { apply, check, type DefineOptions, type Plan } from "./define.ts";
import { definable } from "./definitions.ts";
import { deleteOfflineCopies, openEnvironment } from "./regions.ts";
import type { Session } from "./session.ts";

export async function remove(name: string, options: DefineOptions, self: Command): Promise<Output> {
  using session = await openEnvironment(await definable(name, "required"), "write", self);
  const { home } = session;
  const deletion = planDeletion(session);
  if ("problem" in deletion) {
    const { code, problem } = deletion;
    const advice =
      code === "access_denied"
        ? "Ask an administrator to delete it."
        : `Remove some with ${quotedCommand("edit", { environment: name })} first.`;
    throw new CommandFailure(code, `Nothing was changed: ${problem}`, advice);
  }
  const { changes, leased } = deletion;
  const items = [
    ...changes.map((each) => ({ ...each, detail: "" })),
    ...leased.map((each) => ({ action: "keep", name: each, detail: "it is leased" })),
  ];
  const checked = await check(session, changes, options);
  const plan: Plan = {
    ...checked,
    changes,
    lines: planLines(items),
    verbs: ["Would delete", "Deleted"],
    needsConsent: true,
  };
  const text = await apply(session, plan, options, self);
  const DryRun = options.dryRun === true;
  if (!DryRun) await deleteOfflineCopies(session.environment, self);
  return {
    json: {
      Folder: home,
      Deleted: changes.map((each) => each.name),
      DryRun,
      ...effectJson(checked.effect),
    },
    text: DryRun ? text : `${text} ${await undoAdvice(session)}`,
    rows: planRows(items),
  };
}

async function undoAdvice({ client, home }: Session): Promise<string> {
  const deleted = await unlessDenied(client.describeSecret({ secretId: definitionName(home) }));
  const at =
    deleted?.deletedDate === undefined ? "TIME" : new Date(deleted.deletedDate - 1).toJSON();
  return `For 30 days, ${quotedCommand("restore", { prefix: home, at })} brings it back.`;
}
