// The commands for the resource policy of a secret: who else may use it.
import type { Command } from "commander";
import { AnsweredNo } from "../answered-no.ts";
import {
  givenPolicy,
  warnOfPolicy,
  withPolicyOptions,
  type PolicyOptions,
} from "../given-policy.ts";
import { runCommand } from "../run-command.ts";

export function addPolicyCommands(group: Command): void {
  addGet(group);
  addPut(group);
  addDelete(group);
  addValidate(group);
}

function addGet(group: Command): void {
  group
    .command("get")
    .description("read the policy, if there is one")
    .argument("<id>", "name or ARN")
    .option("--policy-only", "print the policy and nothing else, to the byte")
    .action(async (secretId: string, options: { readonly policyOnly?: true }, command: Command) => {
      await runCommand(command, async (client) => {
        const message = await client.getResourcePolicy({ secretId });
        if (options.policyOnly === undefined) {
          return { kind: "message", name: "GetResourcePolicyResponse", message };
        }
        return { kind: "raw", bytes: message.resourcePolicy ?? "" };
      });
    });
}

function addPut(group: Command): void {
  withPolicyOptions(
    group.command("put").description("attach a policy, in place of the one there was"),
  )
    .argument("<id>", "name or ARN")
    .option("--block-public-policy", "refuse a policy that gives access to everybody")
    .action(
      async (
        secretId: string,
        options: PolicyOptions & { readonly blockPublicPolicy?: true },
        command: Command,
      ) => {
        const resourcePolicy = await givenPolicy(options);
        const { blockPublicPolicy } = options;
        await runCommand(command, async (client) => {
          const message = await client.putResourcePolicy({
            secretId,
            resourcePolicy,
            blockPublicPolicy,
          });
          await warnOfPolicy(client, "resource", resourcePolicy);
          return { kind: "message", name: "PutResourcePolicyResponse", message };
        });
      },
    );
}

function addDelete(group: Command): void {
  group
    .command("delete")
    .description("take the policy off; none there is no mistake")
    .argument("<id>", "name or ARN")
    .action(async (secretId: string, _options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "DeleteResourcePolicyResponse",
        message: await client.deleteResourcePolicy({ secretId }),
      }));
    });
}

function addValidate(group: Command): void {
  withPolicyOptions(
    group
      .command("validate")
      .description("check a policy without attaching it; ends with 1 when something is found"),
  )
    .argument("[id]", "name or ARN of the secret that it is meant for")
    .action(async (secretId: string | undefined, options: PolicyOptions, command: Command) => {
      const resourcePolicy = await givenPolicy(options);
      const answer: { hasPassed?: boolean } = {};
      await runCommand(command, async (client) => {
        const message = await client.validateResourcePolicy({ secretId, resourcePolicy });
        answer.hasPassed = message.policyValidationPassed ?? false;
        const columns = { list: "ValidationErrors", members: ["CheckName", "ErrorMessage"] };
        return { kind: "message", name: "ValidateResourcePolicyResponse", message, columns };
      });
      if (answer.hasPassed !== true) throw new AnsweredNo();
    });
}
