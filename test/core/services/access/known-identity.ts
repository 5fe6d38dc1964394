// Workloads that a provider of the region vouches for, without a wire between.
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { epochMs } from "../../../../src/base/ids.ts";
import { principalFor } from "../../../../src/core/services/authorization/outside-identity.ts";
import { loopbackCertificate } from "../../../support/test-certificates.ts";
import type { ServiceNode } from "../service-node.ts";
import { addUser, type UserChoices } from "./known-user.ts";

export const issuer = "https://tokens.example.com";
export const hourMs = 3_600_000;

/** A public key that signs nothing here. */
export function someKeys(): string {
  const { publicKey } = generateKeyPairSync("ed25519");
  return JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "one" }] });
}

export async function trustTokens(node: ServiceNode): Promise<void> {
  const described = { issuer, audience: "holdfast", keys: someKeys() };
  await node.call("PutIdentityProvider", { provider: "provider/ci", ...described });
}

let authority: ReturnType<typeof loopbackCertificate> | undefined;

export async function trustCertificates(node: ServiceNode): Promise<string> {
  authority ??= loopbackCertificate();
  const { cert } = await authority;
  const answer = await node.call("PutIdentityProvider", {
    provider: "provider/mesh",
    authorities: cert,
  });
  return answer.provider?.issuer ?? "";
}

/** Whom the region takes somebody for who has proved the claim for another hour; nobody, maybe. */
export function callerWith(
  node: ServiceNode,
  provedBy: string,
  claims: Readonly<Record<string, string>>,
): Principal | undefined {
  const { known } = node.parts.access;
  const provider = known.identityProviderOf(provedBy);
  assert.ok(provider !== undefined);
  const proved = new Map(Object.entries(claims).map(([name, value]) => [name, [value]]));
  const expiresAt = epochMs(node.clock.now() + hourMs);
  return principalFor(
    { provider, claims: proved, expiresAt },
    { known, account: node.parts.identity.account },
  );
}

export interface BoundCaller {
  readonly caller: Principal;
  readonly unbind: () => Promise<unknown>;
}

/** A user with statements of its own, called as by a workload that is bound to it. */
export async function addBoundCaller(
  node: ServiceNode,
  name: string,
  choices: UserChoices & { readonly by: "token" | "certificate" },
): Promise<BoundCaller> {
  await addUser(node, name, choices);
  const isToken = choices.by === "token";
  const provider = isToken ? "provider/ci" : "provider/mesh";
  // One has room for two hundred, and some tests have more.
  if (node.parts.access.known.identityProvider(provider.slice(9)) !== undefined) {
    await node.call("DeleteIdentityProvider", { provider });
  }
  const provedBy = isToken ? issuer : await trustCertificates(node);
  if (isToken) await trustTokens(node);
  const claim = { key: isToken ? "sub" : "uri", value: `spiffe://example/${name}` };
  const principal = `user/${name}`;
  const bound = await node.call("BindIdentity", { provider, principal, claims: [claim] });
  const caller = callerWith(node, provedBy, { [claim.key]: claim.value });
  assert.ok(caller !== undefined);
  const identityId = bound.identityId ?? "";
  return {
    caller,
    unbind: () => node.call("UnbindIdentity", { provider, principal, identityId }),
  };
}
