// The commands on who is known elsewhere: whose tokens and certificates count, and for whom.
import type { Command } from "commander";
import { allPages } from "../all-pages.ts";
import { collectTag } from "../argument-values.ts";
import { readGivenText } from "../given-file.ts";
import { runCommand } from "../run-command.ts";

const keysBytes = 65_536;

const examples = `
Examples:
  holdfast access provider put github --issuer https://token.actions.githubusercontent.com \\
    --audience holdfast --keys-url https://token.actions.githubusercontent.com/.well-known/jwks
  holdfast access provider bind github role/deployer --claim repository=acme/shop --claim ref=refs/heads/main
  holdfast access provider put mesh --authorities mesh-ca.pem
  holdfast access provider bind mesh role/shop --claim uri=spiffe://acme/shop

A workload then calls gRPC with the token of its own platform as HOLDFAST_TOKEN, or with its certificate.`;

interface ProviderOptions {
  readonly issuer?: string;
  readonly audience?: string;
  readonly keys?: string;
  readonly keysUrl?: string;
  readonly authorities?: string;
}

export function addProviderCommands(provider: Command): void {
  provider.addHelpText("after", examples);
  provider
    .command("put")
    .description("take the word of an issuer of tokens, or of an authority of certificates")
    .argument("<name>", "what it is called here")
    .option("--issuer <url>", "as tokens name it in iss")
    .option("--audience <text>", "what tokens for this region name in aud, alone")
    .option("--keys <file>", "its public keys: a JSON Web Key Set")
    .option("--keys-url <url>", "where it tells them, in place of a file")
    .option("--authorities <file>", "certificates: who issues them, or whom to trust at the URL")
    .action(async (name: string, options: ProviderOptions, command: Command) => {
      const { issuer, audience, keysUrl } = options;
      const [keys, authorities] = await Promise.all([
        readText(options.keys, "the keys"),
        readText(options.authorities, "the authorities"),
      ]);
      const described = { issuer, audience, keysUrl, keys, authorities };
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "PutIdentityProviderResponse",
        message: await client.access("PutIdentityProvider", { provider: idOf(name), ...described }),
        text: `${idOf(name)} is trusted. "holdfast access provider bind" says for whom.\n`,
      }));
    });
  provider
    .command("list")
    .description("list them, and who is bound")
    .action((_options: object, command: Command) =>
      runCommand(command, async (client) => ({
        kind: "message",
        name: "ListIdentityProvidersResponse",
        message: await allPages({ items: "providers", next: "nextToken" }, (nextToken) =>
          client.access("ListIdentityProviders", { nextToken }),
        ),
      })),
    );
  provider
    .command("delete")
    .description("take its word no more, at once")
    .argument("<name>", "its name")
    .action((name: string, _options: object, command: Command) =>
      runCommand(command, async (client) => ({
        kind: "message",
        name: "DeleteIdentityProviderResponse",
        message: await client.access("DeleteIdentityProvider", { provider: idOf(name) }),
        text: `${idOf(name)} is gone.\n`,
      })),
    );
  addBindingCommands(provider);
}

interface BindOptions {
  readonly claim: readonly { readonly key?: string; readonly value?: string }[];
}

function addBindingCommands(provider: Command): void {
  provider
    .command("bind")
    .description("let who has all these claims call as a principal")
    .argument("<name>", "the provider")
    .argument("<principal>", "user/<name> or role/<name>")
    .requiredOption("--claim <name=value>", "letter by letter; may be repeated", collectTag)
    .action((name: string, principal: string, { claim }: BindOptions, command: Command) =>
      runCommand(command, async (client) => ({
        kind: "message",
        name: "BindIdentityResponse",
        message: await client.access("BindIdentity", {
          principal,
          provider: idOf(name),
          claims: claim,
        }),
      })),
    );
  provider
    .command("unbind")
    .description("end that, at once")
    .argument("<name>", "the provider")
    .argument("<principal>", "user/<name> or role/<name>")
    .requiredOption("--id <id>", 'as "provider list" shows it')
    .action((name: string, principal: string, { id }: { readonly id: string }, command: Command) =>
      runCommand(command, async (client) => ({
        kind: "message",
        name: "UnbindIdentityResponse",
        message: await client.access("UnbindIdentity", {
          provider: idOf(name),
          principal,
          identityId: id,
        }),
        text: `${principal} is not bound to it any more.\n`,
      })),
    );
}

function idOf(name: string): string {
  return name.includes("/") ? name : `provider/${name}`;
}

async function readText(file: string | undefined, what: string): Promise<string | undefined> {
  if (file === undefined) return undefined;
  return await readGivenText(file, { what, limitBytes: keysBytes });
}
