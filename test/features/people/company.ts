// An identity provider `company`, whose people sign in with the code that a node uses once it has
// verified the provider's token. test/features/sign-in/providers.slow.test.ts covers what comes
// before that.
import assert from "node:assert/strict";
import type { Principal } from "../../../src/core/access/principal.ts";
import { claimsIn } from "../../../src/core/api/auth/oidc.ts";
import { admitPerson, type AdmissionDeps } from "../../../src/features/sign-in/admit-person.ts";
import { epochMs, nodeId } from "../../../src/base/ids.ts";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import { principalFor } from "../../../src/core/services/authorization/outside-identity.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import type { ServedParts } from "../../support/service-parts.ts";
import { providerKeys } from "../../core/services/authorization/search/region.ts";
import type { ServiceNode } from "../../core/services/service-node.ts";
import { serviceHandlers } from "../../support/service-handlers.ts";

type Node = Pick<ServiceNode, "parts" | "call">;
type Claims = Readonly<Record<string, unknown>>;

export function admissionOn({ parts }: Pick<Node, "parts">): ServedParts & AdmissionDeps {
  const dispatcher = new Dispatcher(parts, serviceHandlers);
  const caller = nodeCaller(parts, nodeId("n1"), { deadlineMs: Infinity });
  return { ...parts, record: (batch) => dispatcher.call("NotePeople", caller, batch) };
}

export function verified(sub: string, email: string, ...groups: string[]): Claims {
  return { sub, email, email_verified: true, groups };
}

export async function addProvider(node: Node, name = "company", more: object = {}): Promise<void> {
  const provider = `provider/${name}`;
  const settings = { issuer: `https://${name}.invalid`, audience: "a", keys: providerKeys };
  await node.call("PutIdentityProvider", { provider, ...settings, ...more });
  await node.call("SetSingleSignOn", { provider });
}

function identityOf({ parts }: Pick<Node, "parts">, claims: Claims, name: string) {
  const provider = parts.access.known.identityProvider(name) ?? assert.fail(name);
  return { provider, claims: claimsIn(claims), expiresAt: epochMs(parts.clock.now() + 43_200_000) };
}

export function signOn(node: Node, claims: Claims, provider = "company"): Promise<Principal> {
  return admitPerson(admissionOn(node), identityOf(node, claims, provider), { nameClaim: "email" });
}

/** Why the sign-in fails, or `admitted`. */
export function outcomeOf(attempt: Promise<Principal>): Promise<string> {
  return attempt.then(
    () => "admitted",
    (error: unknown) => {
      if (error instanceof RefusedError && error.refusal.code === "sso_failed") {
        return error.refusal.facts.cause;
      }
      throw error;
    },
  );
}

/** Presents the provider's token, and lets the node report it. */
export async function presentToken(
  node: Node,
  claims: Claims,
  provider = "company",
): Promise<Principal | undefined> {
  const { known, sightings } = node.parts.access;
  const { account } = node.parts.identity;
  const principal = principalFor(identityOf(node, claims, provider), { known, account });
  if (principal) sightings.noteToken(principal.person, principal.arn.replace(/.*:/, ""));
  const batch = sightings.batch();
  if (batch !== undefined) {
    await admissionOn(node).record(batch);
    sightings.settle(batch);
  }
  return principal;
}
