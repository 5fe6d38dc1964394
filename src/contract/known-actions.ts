// Every action that callers are asked for, as a policy may be tested on it: by any spelling that
// policies take for the same, and with whether it is about something.
import { operations, publicOperationNames, type PublicOperationName } from "./operations.ts";
import { policyAction } from "./policy-action.ts";

export interface KnownAction {
  /** As requests are decided on. */
  readonly action: string;
  /** `nothing`: it is asked for on `*`, whatever a question about it names. */
  readonly about: "nothing" | "resource";
}

/** What an operation names that it is about. */
const namingMembers = [
  ...["secretId", "keyId", "aliasName"],
  ...["principal", "role", "group", "provider", "holder", "policyName"],
];

/** What is asked for besides operations by their own names. */
const others: readonly KnownAction[] = [
  { action: "holdfast:CreateBackup", about: "nothing" },
  { action: "kms:Decrypt", about: "resource" },
  { action: "kms:Encrypt", about: "resource" },
  { action: "kms:GenerateDataKey", about: "resource" },
  { action: "sts:TagSession", about: "resource" },
];

export const knownActions: readonly KnownAction[] = [
  ...publicOperationNames.map(knownAction),
  ...others,
];

const byLetters: ReadonlyMap<string, KnownAction> = new Map(
  knownActions.map((known) => [known.action.toLowerCase(), known]),
);

/** Nothing for what nobody is ever asked for. */
export function actionNamed(text: string): KnownAction | undefined {
  return byLetters.get(text.toLowerCase());
}

function knownAction(operation: PublicOperationName): KnownAction {
  const members = Object.keys(operations[operation].input);
  const isNaming =
    operation === "CreateSecret" || namingMembers.some((name) => members.includes(name));
  return { action: policyAction(operation), about: isNaming ? "resource" : "nothing" };
}

/** Whatever a policy can usefully name. */
export const policyActions: readonly KnownAction[] = [
  ...knownActions,
  { action: "lambda:InvokeFunction", about: "resource" },
];
