// `holdfast service`: the services that manage secrets.
import { command, secretArgument } from "../core/command.ts";
import { functionNameIn } from "../../base/arn.ts";
import { allPages } from "../core/connection.ts";
import { reply } from "../core/output.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export const commands = [
  command(
    "service create",
    "register a principal as a service that owns the secrets named NAME!…",
    "postgres role/provisioner --function postgres-alternating-users",
  )
    .details(
      "Only the service can create, change or delete its secrets, and it needs policies for that.\n" +
        "Registering a name again hands its secrets to the new principal.",
    )
    .argument("<name>", "the service's name")
    .argument("<principal>", "user/NAME or role/NAME")
    .option("--function <function>", "the rotation function of its secrets")
    .call(async (client, name: string, principal: string, options: { function?: string }) => {
      const request = {
        name,
        principal,
        rotationFunction: options.function && functionNameIn(options.function),
      };
      const message = await client.registerManagingService(request);
      const text = `${principal} manages the secrets that it creates as ${name}!NAME.`;
      return reply("RegisterManagingServiceResponse", message, text);
    }),

  command("service list", "list the managing services", "").call(async (client) => {
    const page = (nextToken?: string) => client.listManagingServices({ nextToken });
    return reply("ListManagingServicesResponse", await allPages("services", page), {
      columns: ["Services", "Name", "Principal", "Active", "RotationFunction"],
    });
  }),

  command("service delete", "remove a service; its secrets can then be released", "postgres")
    .argument("<service>", "the service's name")
    .call(async (client, name: string) => {
      const message = await client.deregisterManagingService({ name });
      const text = `Deregistered ${name}. Its secrets stay read-only until ${quotedCommand("service release")}.`;
      return reply("DeregisterManagingServiceResponse", message, text);
    }),

  command(
    "service release",
    "make a managed secret an ordinary one; for its service, or once that is gone",
    "'postgres!shop'",
  )
    .argument(...secretArgument)
    .call(async (client, secretId: string) => {
      const message = await client.releaseSecret({ secretId });
      return reply("ReleaseSecretResponse", message, `No service manages ${secretId} any more.`);
    }),
];
