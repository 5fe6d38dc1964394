// Names the principal or the person who did something.
import type { ReactNode } from "react";
import { isServiceTokenUser } from "../../base/service-token-names.ts";
import { breakable } from "./breakable.tsx";
import { shownName } from "./links.ts";

/** Such as user/alice, or a person's address. */
export function principalOf({
  principal = "Unknown",
  person: id,
  personName: person = id,
  proposedBy,
}: {
  readonly principal?: string;
  readonly person?: string;
  readonly personName?: string;
  readonly proposedBy?: string;
}): ReactNode {
  const name = principal.slice(principal.lastIndexOf(":") + 1);
  const who =
    person !== undefined && (person.includes("@") || isServiceTokenUser(name))
      ? shownName(person)
      : [person, name].filter(Boolean).join(" as ");
  const both = proposedBy === undefined ? who : `${shownName(proposedBy)}, approved by ${who}`;
  return <span title={principal}>{breakable(both)}</span>;
}
