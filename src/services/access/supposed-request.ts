// A request that nobody makes, as what the policies would be asked about it. Each question is one
// that the real request would meet: an answer of "allowed" must not be wrong.
import type { RequestFacts } from "../../access/access-facts.ts";
import { storedSecretArn, unmintedArn } from "../../base/arn.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { Resource } from "../authorization/authorization.ts";
import { findKey, keyResource, keySearch } from "../keys/find-key.ts";
import { questionsOfOperation } from "../keys/questions-of-operation.ts";
import type { OperationCall } from "../operation-call.ts";
import { actionNamed, type RequestOf } from "../../contract/operations.ts";
import { resourceNamed } from "../secrets/find-secret.ts";
import { entityResource } from "./change-access.ts";
import { roleResource } from "./manage-sessions.ts";
import { entityNamed } from "./names.ts";

export interface SupposedQuestion {
  readonly action: string;
  readonly resource: Resource | undefined;
  readonly context: RequestFacts;
}

type SupposedRequest = Pick<RequestOf<"TestAccess">, "action" | "context" | "resource">;

/** At least one. Throws `validation_failed` for an action that there is not. */
export function supposedQuestions(
  call: OperationCall,
  { action: text, resource: named, context: given = [] }: SupposedRequest,
): readonly [SupposedQuestion, ...SupposedQuestion[]] {
  const { action, about, also = {} } = requireAction(text);
  const isAboutNothing = about === "nothing" || named === undefined || named === "*";
  const resource = isAboutNothing ? undefined : supposedResource(call, action, named);
  const context = { tags: tagsIn(given) };
  const first = { action, resource, context };
  const further = Object.entries(also)
    .filter(([, when]) => when === "always" || (when === "tags" && context.tags !== undefined))
    .map(([other]) => ({ ...first, action: other }));
  return [first, ...further, ...questionsOfKeys(call, first, given)];
}

/** A secret under a key of its own is read and written only by who may use that key. */
function questionsOfKeys(
  call: OperationCall,
  { action, resource }: SupposedQuestion,
  context: NonNullable<SupposedRequest["context"]>,
): readonly SupposedQuestion[] {
  if (resource === undefined) return [];
  const { arn, secret } = resource;
  const kmsKeyId = context.find(({ key }) => isKeyChoice.test(key))?.value;
  return questionsOfOperation(call, action, { arn: storedSecretArn(arn), secret, kmsKeyId });
}

const isKeyChoice = /^secretsmanager:KmsKey(?:Id|Arn)$/i;
const isOfOurServices = /^(?:secretsmanager|kms|sts|holdfast):/i;

/** An action of another service may be in a policy too, and is compared as it is written. */
function requireAction(text: string): NonNullable<ReturnType<typeof actionNamed>> {
  const known = actionNamed(text);
  if (known !== undefined) return known;
  if (!isOfOurServices.test(text)) return { action: text, about: "resource" };
  throw refuseCall("validation_failed", {
    violations: [
      "Value at 'action' failed to satisfy constraint: Member must be a known action, " +
        "such as secretsmanager:GetSecretValue",
    ],
  });
}

function supposedResource({ deps }: OperationCall, action: string, named: string): Resource {
  // Who may act as a role is for its trust policy to say.
  if (action.startsWith("sts:")) return roleResource(deps, named);
  if (action.startsWith("kms:")) {
    const search = keySearch(deps);
    return keyResource(search.identity, named, findKey(search, named));
  }
  if (action === "secretsmanager:CreateSecret") {
    const arn = named.startsWith("arn:") ? named : unmintedArn(deps.identity, named);
    return { named, arn, isNew: true };
  }
  const isOurs = action.startsWith("holdfast:");
  const entity = isOurs ? entityNamed(deps.identity.account, named) : undefined;
  return entity === undefined ? otherResource(deps, named) : entityResource(deps, entity);
}

/** A secret, by whatever name a request could have for it, or anything else with an ARN. */
function otherResource(deps: OperationCall["deps"], named: string): Resource {
  const isOther = named.startsWith("arn:") && !named.startsWith("arn:aws:secretsmanager:");
  return isOther ? { named, arn: named } : resourceNamed(deps, named).resource;
}

const tagPrefix = /^aws:RequestTag\//i;

function tagsIn(context: NonNullable<SupposedRequest["context"]>): RequestFacts["tags"] {
  const tags = context
    .filter(({ key }) => tagPrefix.test(key))
    .map(({ key, value }) => ({ key: key.replace(tagPrefix, ""), value }));
  return tags.length === 0 ? undefined : tags;
}
