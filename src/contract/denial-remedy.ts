// The message of a denial is AWS's, which names actions and ARNs. People see first which grant they
// lack and how to get it, from the error's fields.
import { keyGrantActions, onlyForPeople } from "./action-sets.ts";
import { commandLine } from "./commands/remedy.ts";
import { isServiceTokenUser } from "../base/service-token-names.ts";
import { shareHolder } from "../base/share-holders.ts";
import {
  accessErrors,
  policyKinds,
  requestAdvice,
  requestCommand,
  type Denial,
  explainBinding,
} from "./errors/access.ts";

export interface SplitDenial {
  readonly remedy: string;
  /** What the message adds to the remedy, which may be nothing. It has no decision ID. */
  readonly details: string;
}

const remedies: Readonly<Record<string, string>> = {
  access_denied: "Ask an administrator for access.",
  kms_access_denied: "Ask an administrator to let you use the secret's KMS key.",
  beyond_boundary: "Ask an administrator without a boundary to do this.",
};

/**
 * Undefined for an error whose message begins with what matters. With `level`, the remedy asks for
 * a grant of that level instead of the one that the denial names.
 */
export function splitDenial(
  code: string,
  message: string,
  denial: Denial | undefined,
  level?: string,
): SplitDenial | undefined {
  let remedy = denial ? remedyFor(denial, level) : remedies[code];
  if (remedy === undefined) return undefined;
  if (denial?.needs === undefined) return { remedy, details: withoutDecision(message) };
  // The details below leave out the server's message, which names the binding.
  if (denial.binding !== undefined) remedy += ` ${explainBinding(denial.binding)}`;
  // A client may have added context around the server's message, such as a chain of references.
  const own = accessErrors.access_denied.message(denial);
  if (message.replace(/\.$/, "") === own.replace(/\.$/, "")) return { remedy, details: "" };
  const brief = `Access to ${denial.resource ?? ""} was denied`;
  return { remedy, details: withoutDecision(message.replace(own, () => brief)) };
}

/** The command line has the ID in its hint, and the console in a link. */
function withoutDecision(message: string): string {
  return message.replace(/ \(decision [^\s)]+\)/, "");
}

function remedyFor(denial: Denial, level: string | undefined): string {
  const { action, resource, source, limit = source, needs, requestable } = denial;
  const futile = "so a grant would not help. Ask an administrator.";
  const isForPeople = onlyForPeople.some((each) => each === action);
  if (isForPeople && isServiceTokenUser(denial.principal)) {
    return "Only a person can do this, and not a service token. Use your own sign-in.";
  }
  if (denial.denial === "explicit_deny") return `A policy denies this, ${futile}`;
  if (limit === "boundary" || limit === "session") {
    return `Your ${policyKinds[limit]} does not allow this, ${futile}`;
  }
  if (needs !== undefined) return inGrants(level ?? needs, denial);
  if (denial.tokenHas !== undefined) {
    return `This service token has ${denial.tokenHas}, and cannot be given more. Anything else needs another credential.`;
  }
  if (requestable !== undefined) return requestAdvice(requestable);
  // That action would reveal every name, and a grant includes a list of its own folder.
  if (action === "secretsmanager:ListSecrets") {
    return "Ask an owner of the folder for access to it.";
  }
  const use = keyGrantFor(action);
  if (use !== undefined && resource !== undefined) {
    const key = resource.replace(/^arn:(?:[^:]*:){4}(?:key\/)?/, "");
    const grant = commandLine("key grant", key, "WHO", use);
    return `You may not ${use} with this key, or this region does not have it. For a grant, ask an administrator to run: ${grant}`;
  }
  const on =
    resource === undefined
      ? ""
      : ` on ${resource.replace(/^arn:(?:[^:]*:){4}(?:secret:)?/, "") || "*"}`;
  return adviseOwner(action, `Ask an administrator for ${action}${on}.`);
}

/** Adds to `ask` what the owner of a folder can do without an administrator. */
function adviseOwner(action: string, ask: string): string {
  if (action === "holdfast:SearchAudit" || action === "holdfast:SummarizeAudit") {
    return `${ask} The level own on a folder is enough to see who read that folder's secrets.`;
  }
  if (action === "holdfast:TestAccess") {
    return `You may ask about your own level on a folder, and an owner may ask about anyone's: ${commandLine("access can", "WHO", "read", "FOLDER")}`;
  }
  if (action === "holdfast:CreateWebhook") {
    return `${ask} An owner needs no such permission for a webhook of their folder, named with -e.`;
  }
  return /^holdfast:\w+Webhooks?$/.test(action)
    ? `${ask} The level own on a folder is enough for that folder's webhooks.`
    : ask;
}

/** Returns the lowest level of a grant on a key that allows the action, if it uses the key. */
function keyGrantFor(action: string | undefined): string | undefined {
  if (action === "kms:DescribeKey") return undefined;
  return [...keyGrantActions].find(([, actions]) => actions.some((each) => each === action))?.[0];
}

function inGrants(needs: string, denial: Denial): string {
  const { needsOn = "", has = "no grant", hasOn = needsOn, shareWith, requestable } = denial;
  const lack = `You have ${has} on ${hasOn}, and this needs ${needs}.`;
  if (denial.grantTo !== undefined) {
    const grant = commandLine("access grant", denial.grantTo, needs, needsOn);
    return `${lack} As an administrator, you can give yourself that grant: ${grant}`;
  }
  const ask = `Ask ${needs === "own" ? "an owner" : "a manager"} of ${needsOn}`;
  if (shareWith !== undefined) {
    const share = commandLine("access grant", shareHolder(shareWith), needs, needsOn);
    return `${lack} ${ask} to share it with ${shareWith}: ${share}`;
  }
  if (requestable === undefined) return `${lack} ${ask} for that grant.`;
  const [checkedLevel, folder = needsOn] = requestable.split(" ");
  if (checkedLevel === needs) return `${lack} ${requestAdvice(requestable)}`;
  // The server has checked the approval rules only for a lower level than the command needs.
  const request = `If an approval rule covers ${needs}, you can request it: ${requestCommand(needs, folder)}`;
  return `${lack} ${ask} for that grant. ${request}`;
}
