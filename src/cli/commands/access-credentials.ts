// `holdfast access`: access keys, tokens, role sessions and identity providers.
import { Option, type Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import {
  collect,
  collectTag,
  command,
  group,
  lifetimeOption,
  untagOption,
  type KeyValue,
} from "../core/command.ts";
import { allPages } from "../core/connection.ts";
import { forceOption, readText, warnOfPolicy } from "../core/input.ts";
import { passHazards } from "../core/hazards.ts";
import { printWarning, reply } from "../core/output.ts";
import {
  findBindingHazards,
  findProviderHazards,
} from "../../features/environments/shared/trust-hazards.ts";
import { principalArgument } from "./access-policies.ts";
import { signOnOptions, signOnRequest, type SignOnOptions } from "./access-sign-on.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import { describeOpening, ownerOptions } from "./access-open-providers.ts";
import type { IdentityProviderDescription } from "../../generated/public-contract.ts";

type ProviderOptions = Partial<
  Record<"issuer" | "keys" | "keysUrl" | "authorities", string> &
    Record<"audience" | "thumbprint", string[]> &
    Record<"trustAddresses" | "forOwners", boolean>
>;

type ProviderChanges = Partial<
  Record<"addAudience" | "removeAudience" | "thumbprint" | "untag", string[]>
> & {
  readonly authorities?: string;
  readonly tag?: readonly KeyValue[];
  readonly trustAddresses?: boolean;
};

const trustOptions = [
  new Option("--trust-addresses", "believe an email claim that is not marked as verified"),
  new Option("--no-trust-addresses", "stop believing it; the default for a new provider"),
];

interface AssumeOptions {
  readonly sessionName: string;
  readonly for?: number;
  readonly policy?: string;
  readonly externalId?: string;
  readonly tag?: readonly KeyValue[];
  readonly policyArn?: readonly string[];
  readonly transitiveTagKey?: readonly string[];
  readonly sourceIdentity?: string;
  readonly webIdentity?: true;
}

/** A session policy or a trust policy. */
export const inlinePolicy = { what: "the policy", limitBytes: 8_192 };
const providerArgument = ["<provider>", "the provider's name"] as const;

export const credentialCommands = [
  group("access key", "create access keys for the AWS-compatible API").details(
    `${quotedCommand("access token list")} and its siblings also handle access keys.`,
  ),

  command("access key create", "create an access key; its secret is shown only once", "role/shop")
    .argument(...principalArgument)
    .call(async (client, principal: string) =>
      reply("CreateAccessKeyResponse", await client.createAccessKey({ principal })),
    ),

  group("access token", "manage the tokens and access keys of users and roles"),

  command("access token create", "create a token; it is shown only once", "user/alice --for 30d")
    .argument(...principalArgument)
    .addOption(lifetimeOption("its lifetime, such as 12h or 30d; unlimited by default"))
    .option("--description <text>", "a description")
    .call(async (client, principal: string, options: { for?: number; description?: string }) => {
      const request = {
        principal,
        lifetimeSeconds: options.for,
        description: options.description,
      };
      return reply("CreateTokenResponse", await client.createToken(request));
    }),

  command("access token list", "list a principal's access keys and tokens", "role/shop")
    .argument(...principalArgument)
    .call(async (client, principal: string) => {
      const dates = ["CreatedDate", "LastUsedDate", "ExpiresDate"];
      return reply("ListCredentialsResponse", await client.listCredentials({ principal }), {
        columns: ["Credentials", "Kind", "Id", "Active", ...dates, "Description"],
      });
    }),

  ...(
    [
      ["disable", false, "disable a token or an access key", "Deactivated"],
      ["enable", true, "enable a token or an access key again", "Activated"],
      ["delete", undefined, "revoke a token or an access key permanently", "Deleted"],
    ] as const
  ).map(([verb, active, description, done]) =>
    command(`access token ${verb}`, description, "role/shop ID")
      .argument(...principalArgument)
      .argument("<id>", 'its ID, from "access token list"')
      .call(async (client, principal: string, id: string) => {
        const message = await changeCredential(client, { principal, id, active });
        return reply("DeleteTokenResponse", message, `${done} ${id}.`);
      }),
  ),

  command(
    "access assume-role",
    "print temporary credentials for a role as shell exports",
    'eval "$(holdfast access assume-role deployer)"',
    "shop --web-identity --token-file /var/run/secrets/holdfast/token",
  )
    .argument("<role>", "the role's name or ARN")
    .option("--session-name <name>", "identifies the session in the audit log", "holdfast")
    .addOption(lifetimeOption("15m to 12h; 1h by default"))
    .option("--policy <file>", "a session policy that further limits the permissions")
    .option("--external-id <text>", "the external ID, if the trust policy requires one")
    .option("--tag <key=value>", "a session tag; repeatable", collectTag)
    .option(
      "--transitive-tag-key <key>",
      "a tag that chained sessions inherit; repeatable",
      collect,
    )
    .option("--policy-arn <policy>", "a managed policy as a session policy; repeatable", collect)
    .option("--source-identity <name>", "who started the session, for policies and the audit log")
    .addOption(
      new Option(
        "--web-identity",
        "exchange the OIDC token that is given as the token, without a binding",
      ).conflicts(["externalId", "tag", "transitiveTagKey", "sourceIdentity"]),
    )
    .call(async (client, name: string, options: AssumeOptions) => {
      const { sessionName, for: durationSeconds, policyArn: policyArns } = options;
      const {
        externalId,
        tag: tags,
        transitiveTagKey: transitiveTagKeys,
        sourceIdentity,
      } = options;
      const policy =
        options.policy === undefined ? undefined : await readText(options.policy, inlinePolicy);
      const request = {
        role: idOf("role", name),
        sessionName,
        durationSeconds,
        policy,
        policyArns,
      };
      const more = { externalId, tags, transitiveTagKeys, sourceIdentity };
      const message = await (options.webIdentity
        ? client.assumeRoleWithWebIdentity(request)
        : client.assumeRole({ ...request, ...more }));
      // An unbound token cannot call LintPolicy.
      if (!options.webIdentity) await warnOfPolicy(client, "session", policy);
      // No credential contains a quote.
      const lines = Object.entries({
        AWS_ACCESS_KEY_ID: message.accessKeyId,
        AWS_SECRET_ACCESS_KEY: message.secretAccessKey,
        AWS_SESSION_TOKEN: message.sessionToken,
        HOLDFAST_TOKEN: message.token,
      }).map(([variable, value = ""]) => `export ${variable}='${value}'`);
      return reply("AssumeRoleResponse", message, lines.join("\n"));
    }),

  group("access provider", "manage workload identity providers (OIDC, mTLS)").details(
    "A bound workload calls gRPC with its platform's JWT as HOLDFAST_TOKEN, or with its certificate.",
  ),

  command(
    "access provider put",
    "trust an OIDC issuer, or a CA for client certificates",
    "github --for-owners",
    "kubernetes --issuer https://oidc.example.com --audience holdfast",
    "mesh --authorities mesh-ca.pem",
    "company --issuer https://login.example.com --audience CLIENT_ID --sso --client-secret-file secret.txt",
  )
    .details(
      "A new provider named github or gitlab needs no --issuer and no --audience: it gets the issuer\n" +
        "of github.com or gitlab.com, and the audience holdfast.",
    )
    .argument("<name>", "the provider's name")
    .option("--issuer <url>", "the iss claim of its tokens")
    .option("--audience <text>", "an accepted aud claim; repeatable", collect)
    .option("--keys <file>", "its public keys, as a JSON Web Key Set (JWKS)")
    .option("--keys-url <url>", "the JWKS URL; without this or --keys, it is discovered")
    .option(
      "--authorities <file>",
      "the CA bundle for client certificates, or for the issuer's TLS",
    )
    .option("--thumbprint <sha1>", "a certificate to trust for discovery; repeatable", collect)
    .addOptions(trustOptions)
    .addOptions(ownerOptions)
    .addOptions([...signOnOptions, forceOption])
    .call(async (client, name: string, options: ProviderOptions & SignOnOptions, self: Command) => {
      const signOn = await signOnRequest(options);
      const keys = await read(options.keys, "the keys");
      const authorities = await read(options.authorities, "the CA bundle");
      const provider = idOf("provider", name);
      const { issuer, keysUrl, audience: [audience, ...audiences] = [] } = options;
      const tokens = {
        issuer,
        audience,
        audiences,
        keys,
        keysUrl,
        thumbprints: options.thumbprint,
        trustAddresses: options.trustAddresses,
        forOwners: options.forOwners,
      };
      const change = { provider, issuer, isForSignOn: signOn?.enabled };
      await passHazards(await findProviderHazards(client, change), self);
      const before =
        signOn?.enabled === true
          ? await client.describeIdentityProvider({ provider }).catch(() => undefined)
          : undefined;
      const message = await client.putIdentityProvider({ provider, authorities, ...tokens });
      if ((before?.provider?.audience ?? audience) !== audience) {
        const remedy = quotedCommand("access reassign", { provider: name });
        printWarning(
          `With a new client ID, some providers give everyone a new subject. If people then lose their access, run ${remedy}.`,
          self,
        );
      }
      if (signOn !== undefined) await client.setSingleSignOn({ provider, ...signOn });
      const saved = { ...message.provider, provider };
      const text =
        options.forOwners === undefined
          ? describeNextStep(saved, name, options)
          : describeOpening(saved, name);
      return reply("PutIdentityProviderResponse", message, text);
    }),

  command("access provider show", "show a provider and its bindings", "github")
    .argument(...providerArgument)
    .call(async (client, name: string) => {
      const message = await client.describeIdentityProvider({ provider: idOf("provider", name) });
      return reply("DescribeIdentityProviderResponse", message);
    }),

  command(
    "access provider update",
    "change an OIDC provider's audiences, what it is trusted with, or its tags",
    "kubernetes --add-audience sts.amazonaws.com --authorities cluster-ca.pem",
  )
    .argument(...providerArgument)
    .option("--add-audience <text>", "an aud claim to accept; repeatable", collect)
    .option("--remove-audience <text>", "an aud claim to accept no longer; repeatable", collect)
    .option("--authorities <file>", "the CA bundle for the issuer's TLS; an empty file removes it")
    .option("--thumbprint <sha1>", "replaces the thumbprints; repeatable", collect)
    .option("--tag <key=value>", "a tag to add or replace; repeatable", collectTag)
    .option(...untagOption)
    .addOptions(trustOptions)
    .call(async (client, name: string, options: ProviderChanges) => {
      const message = await client.updateIdentityProvider({
        provider: idOf("provider", name),
        addAudiences: options.addAudience,
        removeAudiences: options.removeAudience,
        authorities: await read(options.authorities, "the CA bundle"),
        thumbprints: options.thumbprint,
        tags: options.tag,
        removeTags: options.untag,
        trustAddresses: options.trustAddresses,
      });
      return reply("UpdateIdentityProviderResponse", message);
    }),

  command("access provider list", "list the providers and their bindings", "").call(
    async (client) => {
      const message = await allPages("providers", (nextToken) =>
        client.listIdentityProviders({ nextToken }),
      );
      return reply("ListIdentityProvidersResponse", message);
    },
  ),

  command(
    "access provider delete",
    "delete a provider; its credentials stop working immediately",
    "github",
  )
    .details(
      "Grants and approval rules no longer apply to its people, also if it is created again.",
    )
    .argument(...providerArgument)
    .call(async (client, name: string) => {
      const provider = idOf("provider", name);
      const message = await client.deleteIdentityProvider({ provider });
      return reply("DeleteIdentityProviderResponse", message, `Deleted ${provider}.`);
    }),

  command(
    "access provider bind",
    "authenticate callers that have all these claims as a principal",
    "github role/deployer --claim sub=repo:acme/shop:ref:refs/heads/main",
    "github role/deployer --claim sub=repo:acme@12/shop@34:ref:refs/heads/main",
    "mesh role/shop --claim uri=spiffe://acme/shop",
  )
    .argument(...providerArgument)
    .argument(...principalArgument)
    .requiredOption("--claim <name=value>", "a claim to match exactly; repeatable", collectTag)
    .addOption(forceOption)
    .call(
      async (
        client,
        ...[name, principal, { claim }, self]: [string, string, { claim: KeyValue[] }, Command]
      ) => {
        const request = { principal, provider: idOf("provider", name), claims: claim };
        await passHazards(findBindingHazards(principal, claim), self);
        return reply("BindIdentityResponse", await client.bindIdentity(request));
      },
    ),

  command(
    "access provider unbind",
    "remove a binding, effective immediately",
    "github role/deployer --id BINDING-ID",
  )
    .argument(...providerArgument)
    .argument(...principalArgument)
    .requiredOption("--id <id>", 'the binding\'s ID, from "access provider list"')
    .call(async (client, name: string, principal: string, { id }: { id: string }) => {
      const request = { provider: idOf("provider", name), principal, identityId: id };
      const message = await client.unbindIdentity(request);
      return reply("UnbindIdentityResponse", message, `Removed the binding of ${principal}.`);
    }),
];

function describeNextStep(
  { provider, arn }: Partial<IdentityProviderDescription>,
  name: string,
  { sso }: SignOnOptions,
): string {
  if (sso === true) {
    const group = `${name.replace("provider/", "")}:group/NAME`;
    const example = commandLine("access grant", group, "read", "FOLDER/");
    return `The console offers ${provider} for signing in. Let a group in: ${example}`;
  }
  return (
    `${provider} is trusted. Bind it to a principal with ${quotedCommand("access provider bind")}` +
    (arn === undefined ? "." : `, or name ${arn} in a role's trust policy.`)
  );
}

async function read(file: string | undefined, what: string): Promise<string | undefined> {
  return file === undefined ? undefined : readText(file, { what, limitBytes: 65_536 });
}

export function idOf(kind: "role" | "group" | "provider", name: string): string {
  return name.includes("/") ? name : `${kind}/${name}`;
}

/** Without `active`, it deletes the token or access key. */
function changeCredential(
  client: HoldfastClient,
  { principal, id, active }: { principal: string; id: string; active: boolean | undefined },
): Promise<object> {
  if (/^(?:HFKA|AKIA)[A-Z0-9]{16}$/.test(id)) {
    return active === undefined
      ? client.deleteAccessKey({ principal, accessKeyId: id })
      : client.updateAccessKey({ principal, accessKeyId: id, active });
  }
  return active === undefined
    ? client.deleteToken({ principal, tokenId: id })
    : client.updateToken({ principal, tokenId: id, active });
}
