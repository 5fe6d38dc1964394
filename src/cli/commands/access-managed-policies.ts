// `holdfast access policy`: what only shared policies have: tags, versions and holders.
import { uncapitalize } from "../../base/text.ts";
import { maxFileBytes } from "../../base/text-file.ts";
import { collectTag, command, group, untagOption, type KeyValue } from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { printWarnings, readText } from "../core/input.ts";
import { reply } from "../core/output.ts";

const policyArgument = ["<policy>", "the policy's name"] as const;
const versionArgument = ["<version>", "the version's ID, such as v2"] as const;
const input = { what: "the policy", limitBytes: maxFileBytes.policy };

export const managedPolicyCommands = [
  command(
    "access policy tag",
    "add or remove a shared policy's tags",
    "read-payments --tag team=payments",
  )
    .argument(...policyArgument)
    .option("--tag <key=value>", "a tag; repeatable", collectTag)
    .option(...untagOption)
    .call(async (client, policyName: string, options: { tag?: KeyValue[]; untag?: string[] }) => {
      const { tag: tags = [], untag: removeTags = [] } = options;
      const message = await client.tagPolicy({ policyName, tags, removeTags });
      return reply("TagPolicyResponse", message, `Updated the tags of ${policyName}.`);
    }),

  command(
    "access policy holders",
    "list the users, roles and groups that use a policy",
    "read-payments",
  )
    .argument(...policyArgument)
    .call(async (client, policyName: string) => {
      const message = await allPages("holders", (nextToken) =>
        client.listPolicyHolders({ policyName, nextToken }),
      );
      return reply("ListPolicyHoldersResponse", message, { columns: ["Holders", "Id", "Arn"] });
    }),

  group("access policy version", 'manage a shared policy\'s versions; "policy show" lists them'),

  command(
    "access policy version add",
    "add a version; a policy can have five",
    "read-payments --file policy.json --use",
  )
    .argument(...policyArgument)
    .requiredOption("--file <file>", "the policy, in AWS's JSON policy language")
    .option("--use", "put it in force")
    .call(async (client, policyName: string, { file, use }: { file: string; use?: true }) => {
      const policyDocument = await readText(file, input);
      const message = await client.createPolicyVersion({
        policyName,
        policyDocument,
        setAsDefault: use,
      });
      printWarnings(message);
      const text = `Added ${message.version?.versionId ?? ""} to ${policyName}${use ? "" : ", not in force"}.`;
      return reply("CreatePolicyVersionResponse", message, text);
    }),

  command("access policy version show", "show a version's document", "read-payments v1")
    .argument(...policyArgument)
    .argument(...versionArgument)
    .call(async (client, policyName: string, versionId: string) =>
      reply("DescribePolicyResponse", await client.describePolicy({ policyName, versionId })),
    ),

  ...(
    [
      ["use", "SetDefaultPolicyVersion", "put a version in force", "is in force"],
      ["delete", "DeletePolicyVersion", "delete a version that is not in force", "is deleted"],
    ] as const
  ).map(([verb, method, description, state]) =>
    command(`access policy version ${verb}`, description, "read-payments v1")
      .argument(...policyArgument)
      .argument(...versionArgument)
      .call(async (client, policyName: string, versionId: string) => {
        const message = await client[uncapitalize(method)]({ policyName, versionId });
        return reply(`${method}Response`, message, `${versionId} of ${policyName} ${state}.`);
      }),
  ),
];
