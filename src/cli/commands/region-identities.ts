// Who decides about principals, policies and keys where several regions have them alike.
import type { Command } from "commander";
import { runCommand } from "../run-command.ts";

export function addIdentityCommands(identities: Command): void {
  addShow(identities);
  addShare(identities);
  addFollow(identities);
}

function addShow(identities: Command): void {
  identities
    .command("show")
    .description("tell which region decides, and what was replaced in this one")
    .action(async (_options: object, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.regions("ListRegions", {});
        const { identityHome, identityRegions, replacedIdentities, region = "" } = message;
        const alike =
          identityRegions.length === 0 ? "" : `Alike in: ${identityRegions.join(", ")}\n`;
        const replaced = replacedIdentities.map((each) => `Replaced: ${each}\n`).join("");
        const text = `${identityHome ?? region} decides.\n${alike}${replaced}`;
        return { kind: "message", name: "ListRegionsResponse", message, text };
      });
    });
}

function addShare(identities: Command): void {
  identities
    .command("share")
    .description("let another region have those of this one, credentials included")
    .argument("<region>", "the region that may follow this one")
    .action(async (region: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "ShareIdentitiesResponse",
        message: await client.regions("ShareIdentities", { region }),
        text: `${region} may follow. Ask it to: holdfast region identities follow <this region>\n`,
      }));
    });
}

function addFollow(identities: Command): void {
  identities
    .command("follow")
    .description("replace those of this region by another's, from now on")
    .argument("<region>", "the region that decides; this region's own name ends it")
    .option("--force", "also in the region that decides now")
    .action(async (region: string, { force }: { readonly force?: true }, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "FollowIdentitiesResponse",
        message: await client.regions("FollowIdentities", { region, force }),
        text:
          `${region} manages identities from now on. If that is another region, only its ` +
          "credentials work here: use them with this region's endpoint and CA.\n",
      }));
    });
}
