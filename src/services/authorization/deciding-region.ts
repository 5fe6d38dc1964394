// As which region a request is authorized. Policies name regions in ARNs and conditions, so the
// same policies can give different answers in two regions. Two features must not change an answer:
//
//   a rule's replica    is authorized as its origin would; an explicit deny for this region wins
//   a stand-in          authorizes what is addressed to the lost region as that region would
import { decide } from "../../access/decide.ts";
import type { Principal } from "../../access/principal.ts";
import { secretRegionIn } from "../../base/arn.ts";
import { isHolder } from "../../secrets/placement.ts";
import { hasSameKeyIn, ruleOrigin } from "../../secrets/rule-replicas.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { KnownPrincipals } from "./known-principals.ts";
import { questionIn, type Asking, type Grounds, type Question } from "./question.ts";

/** The question whose answer is the decision. */
export function questionOf(asking: Asking, grounds: Grounds): Question {
  const { known, region: here } = grounds;
  const { asker, resource } = asking;
  const secret = secretOf(asking, grounds);
  const ask = (region: string): Question => questionIn(asking, grounds, region);
  const addressed = addressedRegion(known, asker.principal, resource?.named);
  if (secret === undefined) return ask(addressed ?? here);
  if (secret.placement === undefined) return ask(here);
  if (addressed === undefined || !isHolder(secret, addressed)) {
    return askedHere(secret, grounds, ask);
  }
  // Under another key, the lost region's policies alone no longer keep out whom its key did.
  const own = hasSameKeyIn(secret, addressed) ? undefined : askedIn(secret, here, ask);
  return own === undefined || isAllowed(own) ? askedIn(secret, addressed, ask) : own;
}

/** The use of a key is decided in the same region as the secret that it is used for. */
function secretOf({ asker, resource }: Asking, { known }: Grounds): SecretRecord | undefined {
  const keyUse = asker.asked?.keyUse;
  if (keyUse !== undefined) return known.secretWithArn(keyUse.secretArn);
  return resource?.secret ?? resource?.placed;
}

type Ask = (region: string) => Question;

/** gRPC callers sign for no region: what they may do in the lost region, they may do here. */
function askedHere(secret: SecretRecord, { known, region }: Grounds, ask: Ask): Question {
  const own = askedIn(secret, region, ask);
  const lost = known.standsInFor().filter((each) => hasSameKeyIn(secret, each));
  if (lost.length === 0 || outcomeOf(own) !== "no_allow") return own;
  return lost.map((each) => askedIn(secret, each, ask)).find(isAllowed) ?? own;
}

function askedIn({ placement }: SecretRecord, region: string, ask: Ask): Question {
  const question = ask(region);
  const origin = ruleOrigin(placement, region);
  if (origin === undefined) return question;
  const outcome = outcomeOf(question);
  return outcome === "allowed" || outcome === "no_allow" ? ask(origin) : question;
}

function isAllowed(question: Question): boolean {
  return outcomeOf(question) === "allowed";
}

function outcomeOf({ request, policies }: Question) {
  const decision = decide(request, policies);
  return decision.allowed ? "allowed" : decision.reason;
}

/** The other region that a request is addressed to, if this region stands in for it now. */
export function addressedRegion(
  known: Pick<KnownPrincipals, "standsInFor">,
  { signedFor }: Pick<Principal, "signedFor">,
  secretId?: string,
): string | undefined {
  const regions = known.standsInFor();
  if (regions.length === 0) return undefined;
  const region = signedFor ?? secretRegionIn(secretId ?? "");
  return regions.find((each) => each === region);
}
