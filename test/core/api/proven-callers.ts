// Kinds of callers who prove who they are, each with the rule for what it may do. The rules know
// what an operation is about and nothing of how Holdfast decides.
import type { HoldfastClient } from "../../../src/client/client.ts";
import { policyText } from "../access/example-policy.ts";
import { home } from "../../conformance/one-node-region.ts";
import { askedActions, type AskedName } from "../services/access/asked-actions.ts";
import { everything, nothingAtAll, type CallerMaker, type MadeCaller } from "./made-callers.ts";

export interface ProvenKind {
  readonly who: string;
  readonly make: (callers: CallerMaker, client: HoldfastClient) => Promise<MadeCaller>;
  /** What it may do of what not everybody may. */
  readonly may: (operation: AskedName) => boolean;
  /** An explicit Deny covers every action. */
  readonly isDenied?: true;
}

export function mayDo(
  { may, isDenied }: Pick<ProvenKind, "may" | "isDenied">,
  operation: AskedName,
): boolean {
  const [, about] = askedActions[operation];
  if (about === "web identity" || about === "rule") return false;
  return about === "anybody" || (about === "unless denied" && !isDenied) || may(operation);
}

/** The secrets that operations are asked about, and the team that all of them are of. */
export const askedSecrets = ["db", "other"] as const;
export const teamOfSecrets = { key: "team", value: "blue" };

const all = () => true;
const none = () => false;
const ofSecrets = (operation: AskedName) => askedActions[operation][1] === "secret";

function ofTeam(value: string): object {
  return { Condition: { StringEquals: { [`aws:ResourceTag/${teamOfSecrets.key}`]: value } } };
}

export const provenKinds: readonly ProvenKind[] = [
  { who: "a user without a policy", make: (callers) => callers.user(), may: none },
  { who: "a user with a policy", make: (callers) => callers.user(everything), may: all },
  {
    who: "a user with a Deny beside the policy",
    isDenied: true,
    make: (callers) => callers.user(everything, nothingAtAll),
    may: none,
  },
  {
    who: "a user whom only the secrets' policies allow",
    make: async (callers, client) => {
      const made = await callers.user();
      const Principal = { AWS: `arn:aws:iam::${home.account}:${made.principal}` };
      const resourcePolicy = policyText({ ...everything, Principal });
      for (const secretId of askedSecrets) {
        await client.putResourcePolicy({ secretId, resourcePolicy });
      }
      return made;
    },
    may: ofSecrets,
  },
  {
    who: "a user of the secrets' team",
    make: (callers) => callers.user({ ...everything, ...ofTeam(teamOfSecrets.value) }),
    may: ofSecrets,
  },
  {
    who: "a user of another team",
    make: (callers) => callers.user({ ...everything, ...ofTeam("red") }),
    may: none,
  },
  {
    who: "a user who is denied the secrets' team",
    make: (callers) =>
      callers.user(everything, { ...nothingAtAll, ...ofTeam(teamOfSecrets.value) }),
    may: (operation) => !ofSecrets(operation),
  },
  {
    who: "a user whose permissions boundary allows nothing of it",
    make: async (callers, client) => {
      const made = await callers.user(everything);
      const policyDocument = policyText({ ...everything, Action: "other:*" });
      await client.putPolicy({ policyName: "limits", policyDocument });
      const permissionsBoundary = "limits";
      await client.updatePrincipal({ principal: made.principal, permissionsBoundary });
      return made;
    },
    may: none,
  },
  {
    who: "whoever is in a session of a role with a policy",
    make: (callers) => callers.session([everything]),
    may: all,
  },
  {
    who: "whoever is in a session of a role without a policy",
    make: (callers) => callers.session([]),
    may: none,
  },
  {
    who: "whoever is in a session that was limited to something else",
    make: (callers) => callers.session([everything], { ...everything, Action: "other:*" }),
    may: none,
  },
];
