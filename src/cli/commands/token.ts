// `holdfast token`: the service tokens of the folders that the caller owns.
import { Option, type Command } from "commander";
import { command } from "../core/command.ts";
import { environmentOption, forceOption, yesOption } from "../core/input.ts";
import { seconds } from "../core/time.ts";

const load = () => import("../environment/service-tokens.ts");

const nameArgument = ["<name>", "the service token's name, such as deploy"] as const;

export const commands = [
  command(
    "token create",
    "create a service token for a program, with a credential or a trust in a workload",
    "deploy -e prod",
    "ci -e dev --level write --for 365d",
    "lambda -e prod --aws",
    "deploy -e prod --provider github --subject repo:acme@12/shop@34:ref:refs/heads/main",
  )
    .details(
      "You need the level own on the environment. The token belongs to the environment, so every\n" +
        "owner can renew and revoke it. A credential is shown only once. With --provider, the token\n" +
        "has none: the workload presents its platform's OIDC token, and names the environment.",
    )
    .argument(...nameArgument)
    .addOption(environmentOption)
    .addOption(
      new Option("--level <level>", "what it may do; read by default").choices([
        "list",
        "read",
        "write",
      ]),
    )
    .option(
      "--for <duration>",
      "its lifetime, such as 365d; by default 90d, or no end for a trust",
      seconds,
    )
    .option("--aws", "an access key for AWS clients instead")
    .option("--provider <name>", "trust a workload of this identity provider, such as github")
    .option("--subject <subject>", "the sub claim of that workload, which must match exactly")
    .addOptions([forceOption, yesOption])
    .run(async (name: string, options: object, self: Command) =>
      (await load()).create(name, options, self),
    ),

  command("token list", "list the service tokens that you own", "", "-e prod")
    .addOption(environmentOption)
    .run(async (options: object, self: Command) => (await load()).list(options, self)),

  command(
    "token renew",
    "issue a new credential, and end the old one a day later",
    "deploy -e prod",
    "deploy -e prod --overlap 15m",
    "deploy -e prod --overlap 0s",
  )
    .details(
      "To replace a leaked credential without downtime, choose an overlap that is just long enough\n" +
        "to give the new one to the program. With 0s, the program fails until it has the new one.\n" +
        "The overlap applies to all earlier credentials, and never extends one.",
    )
    .argument(...nameArgument)
    .addOption(environmentOption)
    .option("--overlap <duration>", "how long the old one goes on working; 1d by default", seconds)
    .option("--for <duration>", "the new one's lifetime; by default as at its creation", seconds)
    .run(async (name: string, options: object, self: Command) =>
      (await load()).renew(name, options, self),
    ),

  command("token revoke", "delete a service token, with immediate effect", "deploy -e prod")
    .details(
      'To replace a leaked credential without downtime, use "token renew --overlap 15m" instead.',
    )
    .argument(...nameArgument)
    .addOption(environmentOption)
    .addOption(yesOption)
    .run(async (name: string, options: object, self: Command) =>
      (await load()).revoke(name, options, self),
    ),
];
