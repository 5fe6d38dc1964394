// The commands that review and decide proposals. The work is in ../environment, which loads only
// when one of them runs.
import type { Command } from "commander";
import { command, reasonOption } from "../core/command.ts";
import { environmentOption, yesOption } from "../core/input.ts";

type Work = "show" | "approve" | "reject" | "withdraw";

const load = () => import("../environment/proposals.ts");
const valuesOption = ["--show-values", "print secret values, before and after"] as const;

function onProposal(work: Work, description: string, example = "ID"): ReturnType<typeof command> {
  return command(`proposal ${work}`, description, example)
    .argument("<id>", 'the proposal\'s ID, from "proposal list"')
    .run(async (id: string, options: object, self: Command) =>
      (await load())[work](id, options, self),
    );
}

export const commands = [
  command("proposal list", "list the pending proposals of all environments", "", "-e prod --all")
    .addOption(environmentOption)
    .option("--all", "also list those that are no longer pending")
    .run(async (options: object, self: Command) => (await load()).list(options, self)),

  onProposal("show", "show what a proposal would change", "ID --show-values")
    .option(...valuesOption)
    .details("It reads the values that you may read, even if it masks them. Each read is audited."),

  onProposal("approve", "apply another person's proposal")
    .option(...valuesOption)
    .addOption(yesOption)
    .details("At a terminal, it first shows the proposal and asks you to confirm."),

  onProposal("reject", "close a proposal without applying it", 'ID --reason "Wrong key"').addOption(
    reasonOption("why, for the proposer"),
  ),

  onProposal("withdraw", "close your own proposal"),
];
