// Every kind of credential, issued and verified by the code that a node uses.
import assert from "node:assert/strict";
import type { Principal } from "../../../../../src/core/access/principal.ts";
import { Authenticator, type Credential } from "../../../../../src/core/api/auth/authenticator.ts";
import { ConsoleCredentials } from "../../../../../src/features/sign-in/console-credentials.ts";
import { SingleSignOn } from "../../../../../src/features/sign-in/single-sign-on.ts";
import { policyText } from "../../../access/example-policy.ts";
import {
  clientSecret,
  startIdentityProvider,
  type IdentityProvider,
} from "../../../../console/identity-provider.ts";
import { callerWith, trustCertificates } from "../../access/known-identity.ts";
import { admissionOn } from "../../../../features/people/company.ts";
import { consoleSettings } from "../../service-node.ts";
import { account, iam } from "./random-policies.ts";
import type { Call, Fields, Region } from "./region.ts";

export interface Holder {
  readonly region: Region;
  /** `user/caller` or `role/own`. */
  readonly self: string;
  /** Chooses the session policy and tags, for the credentials that can have them. */
  readonly session: () => Fields;
}

export interface CredentialKind {
  /** The principals that can have it. */
  readonly principals: readonly string[];
  /** The name under which it gets grants that the principal's other credentials lack. */
  readonly grantee?: string;
  signIn(holder: Holder, provider: IdentityProvider): Promise<Principal>;
}

const redirectUri = "https://127.0.0.1/console/api/sso/callback";
const company = "provider/company";
const grantee = "company:group/developers";
const [roles, all] = [["role/own"], ["user/caller", "role/own"]];
const log = { warn: (...problem: unknown[]) => assert.fail(JSON.stringify(problem)) };

/** The provider that `signIn` takes. */
export function startProvider(): Promise<IdentityProvider> {
  return startIdentityProvider([redirectUri], { developer: ["developers"] });
}

export const credentialKinds: Readonly<Record<string, CredentialKind>> = {
  "a token": { principals: all, signIn: ({ region, self }) => region.tokenOf(self) },
  "an access key": {
    principals: all,
    signIn: async ({ region, self }) =>
      region.signIn(await region.must("CreateAccessKey", { principal: self })) ?? assert.fail(self),
  },
  "a role session": {
    principals: roles,
    signIn: ({ region, session }) => region.session(session()),
  },
  "a client certificate": { principals: all, signIn: byCertificate },
  "a workload's JWT": {
    principals: all,
    signIn: async (holder, provider) =>
      authenticate(holder, { token: await boundToken(holder, provider) }),
  },
  "a web identity session": { principals: roles, signIn: byWebIdentity },
  "a token's console cookie": {
    principals: all,
    signIn: async (holder) => issued(holder, "session", await holder.region.tokenOf(holder.self)),
  },
  "a role session's console cookie": {
    principals: roles,
    signIn: async (holder) =>
      issued(holder, "session", await holder.region.session(holder.session())),
  },
  "single sign-on in the console": {
    principals: all,
    grantee,
    signIn: async (holder, provider) => issued(holder, "session", await signOn(holder, provider)),
  },
  "single sign-on on the command line": { principals: all, grantee, signIn: byLogin },
  "the AWS credentials of a user's token": {
    principals: ["user/caller"],
    signIn: async (holder) =>
      exchange(holder, await holder.region.tokenOf(holder.self), {
        name: "GetSignOnCredentials",
        request: {},
      }),
  },
  "the AWS credentials of single sign-on": {
    principals: all,
    grantee,
    signIn: async (holder, provider) =>
      exchange(holder, await byLogin(holder, provider), {
        name: "GetSignOnCredentials",
        request: {},
      }),
  },
};

/** There is no TLS handshake here, so it starts from the name that one would have proved. */
async function byCertificate({ region, self }: Holder): Promise<Principal> {
  const issuer = await trustCertificates(region.node);
  const claims = [{ key: "dns", value: "localhost" }];
  await region.must("BindIdentity", { provider: "provider/mesh", principal: self, claims });
  return callerWith(region.node, issuer, { dns: "localhost" }) ?? assert.fail(self);
}

async function byWebIdentity(holder: Holder, provider: IdentityProvider): Promise<Principal> {
  const { region, self, session } = holder;
  const token = await boundToken(holder, provider);
  const trustPolicy = policyText({
    Effect: "Allow",
    Principal: { Federated: iam(`oidc-provider/${new URL(provider.issuer).host}`) },
    Action: "sts:AssumeRoleWithWebIdentity",
  });
  await region.must("UpdatePrincipal", { principal: self, trustPolicy });
  return exchange(holder, await authenticate(holder, { token, isWebIdentity: true }), {
    name: "AssumeRoleWithWebIdentity",
    request: { role: self, sessionName: "run", policy: session()["policy"] },
  });
}

async function byLogin(holder: Holder, provider: IdentityProvider): Promise<Principal> {
  return issued(holder, "cli", await signOn(holder, provider));
}

async function signOn(holder: Holder, provider: IdentityProvider): Promise<Principal> {
  const { region } = holder;
  await bind(holder, provider);
  await region.must("SetSingleSignOn", { provider: company, clientSecret, scopes: ["groups"] });
  const { lifetimeMs } = consoleSettings;
  const sso = new SingleSignOn({
    ...admissionOn(region.node),
    clients: [],
    redirectUri,
    lifetimeMs,
    log,
  });
  const { url, attempt } = await sso.start({ provider: "company", principal: undefined });
  const callback = await provider.authorize(url, "developer");
  return (await sso.finish(attempt, callback.searchParams.toString())).principal;
}

async function bind({ region, self }: Holder, { issuer, ca }: IdentityProvider): Promise<void> {
  const settings = { issuer, audience: "holdfast", authorities: ca };
  await region.must("PutIdentityProvider", { provider: company, ...settings });
  const claims = [{ key: "sub", value: "developer" }];
  await region.must("BindIdentity", { provider: company, principal: self, claims });
}

async function boundToken(holder: Holder, provider: IdentityProvider): Promise<string> {
  await bind(holder, provider);
  return provider.workloadToken("developer", holder.region.node.clock.now());
}

/** Signs in with the credential that a call returns. */
async function exchange({ region }: Holder, caller: Principal, call: Call): Promise<Principal> {
  const { response = {}, refusal } = await region.call(caller, call);
  return region.signIn(response) ?? assert.fail(`${call.name}: ${JSON.stringify(refusal)}`);
}

/** Signs in with a credential that the console issues to `principal`. */
function issued(holder: Holder, kind: "session" | "cli", principal: Principal): Promise<Principal> {
  const credentials = new ConsoleCredentials(holder.region.node.parts, consoleSettings);
  const { token } = credentials.issue(kind, principal);
  return authenticate(holder, kind === "cli" ? { token } : { console: { kind, token } });
}

async function authenticate(
  { region }: Holder,
  presented: Partial<Credential>,
): Promise<Principal> {
  const { parts, clock } = region.node;
  const authenticator = new Authenticator({
    ...parts.access,
    credentials: region.credentials(),
    console: new ConsoleCredentials(parts, consoleSettings),
    rules: parts.functionRules,
    account,
    clock,
    log,
  });
  const credential = { isPresent: true, token: undefined, certificate: undefined, ...presented };
  await authenticator.prepare(credential);
  return authenticator.identify(credential);
}
