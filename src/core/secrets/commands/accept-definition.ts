// Marks a secret's current version as the definition of an environment. Only a leader that has
// checked that version proposes this, so a value that became current in any other way defines none.
import { definitionTag } from "../../../contract/environment-definition.ts";
import { accept, refuse, type Outcome } from "../../../contract/errors/errors.ts";
import { changeTo, identityOf, isTarget } from "../change.ts";
import {
  currentLabel,
  type AcceptedDefinition,
  type SecretChange,
  type SecretRecord,
  type SecretTarget,
} from "../secret.ts";

/** The last step of a secret in a batch. From feature level 16. */
export interface AcceptDefinition extends SecretTarget {
  readonly kind: "accept_definition";
  /** Without `isProtected` or `reviewUntil`, the secret keeps what it has. Zero ends a review. */
  readonly definition: AcceptedDefinition;
}

export function acceptDefinition(
  secret: SecretRecord | undefined,
  command: AcceptDefinition,
): Outcome<SecretChange, SecretTarget> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});
  const { isProtected, reviewUntil, ...accepted } = { ...secret.definition, ...command.definition };
  // A review implies protection, also if a concurrent request has ended that.
  const safeguards = reviewUntil
    ? { isProtected: true, reviewUntil }
    : isProtected && { isProtected };
  const definition = { ...accepted, ...safeguards };
  return accept(changeTo({ ...secret, definition }), identityOf(secret));
}

export function hasDefinitionTag({ tags }: SecretRecord): boolean {
  return tags?.some(({ key }) => key === definitionTag) === true;
}

/** Also true while it is scheduled for deletion. */
export function isDefinition(secret: SecretRecord): boolean {
  const { definition, labels } = secret;
  return (
    definition !== undefined &&
    definition.versionId === labels.get(currentLabel) &&
    hasDefinitionTag(secret)
  );
}

export function definesEnvironment(secret: SecretRecord): boolean {
  return isDefinition(secret) && secret.deletion === undefined;
}
