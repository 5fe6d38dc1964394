// What a region alone had written when another took over: listed, shown, adopted, thrown away.
import type { Command } from "commander";
import { allPages } from "../all-pages.ts";
import { runCommand } from "../run-command.ts";

export function addOrphanCommands(orphans: Command): void {
  addList(orphans);
  addShow(orphans);
  addAdopt(orphans);
  addDiscard(orphans);
}

function addList(orphans: Command): void {
  orphans
    .command("list")
    .description("list them")
    .option("--prefix <text>", "only of secrets whose names begin with it")
    .option("--after <id>", "only those after this one")
    .action(
      async (request: { readonly prefix?: string; readonly after?: string }, command: Command) => {
        await runCommand(command, async (client) => ({
          kind: "message",
          name: "ListOrphansResponse",
          message: await allPages({ items: "orphans", next: "next" }, (after = request.after) =>
            client.regions("ListOrphans", { ...request, after }),
          ),
          columns: {
            list: "Orphans",
            members: ["Id", "Name", "VersionId", "WrittenIn", "WrittenAt", "Labels"],
          },
        }));
      },
    );
}

function addShow(orphans: Command): void {
  orphans
    .command("show")
    .description("print the value of one, or the settings that it keeps")
    .argument("<id>", "as `orphans list` has it, in quotes")
    .action(async (id: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "GetOrphanResponse",
        message: await client.regions("GetOrphan", { id }),
      }));
    });
}

interface OrphanFlags {
  readonly label?: string;
  readonly dryRun?: true;
}

function addAdopt(orphans: Command): void {
  orphans
    .command("adopt")
    .description(
      "make the value of one a new version of its secret; run it where `orphans list` shows it",
    )
    .argument("<id>", "as `orphans list` has it, in quotes")
    .option("--label <label>", "the staging label it gets; AWSCURRENT unless given")
    .option("--dry-run", "tell what would be done, and do nothing")
    .action(async (id: string, { label, dryRun }: OrphanFlags, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.regions("AdoptOrphan", { id, label, dryRun });
        const has = dryRun === true ? "would have" : "has";
        const text = `${message.name ?? ""} ${has} it as version ${message.versionId ?? ""}.\n`;
        return { kind: "message", name: "AdoptOrphanResponse", message, text };
      });
    });
}

function addDiscard(orphans: Command): void {
  orphans
    .command("discard")
    .description("remove one for good")
    .argument("<id>", "as `orphans list` has it, in quotes")
    .option("--dry-run", "tell what would be done, and do nothing")
    .action(async (id: string, { dryRun }: OrphanFlags, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.regions("DiscardOrphan", { id, dryRun });
        const text = dryRun === true ? "It would be removed for good.\n" : "It is gone.\n";
        return { kind: "message", name: "DiscardOrphanResponse", message, text };
      });
    });
}
