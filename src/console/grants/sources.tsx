// What a grant, a rule or a request also opens through shares, and which sources it lacks.
import type { ReactNode } from "react";
import { sharedFolderOf } from "../../base/share-holders.ts";
import type { GrantDescription, MissingShare } from "../../generated/public-contract.ts";
import { Secondary } from "../ui/text.tsx";
import { ShareButton, sourcesIn } from "../effects/share-offer.tsx";

/** A grant of `list` runs no environment, and no share would change that. */
export function sharesLackedBy({
  level,
  prefix: granted = "",
  environments,
}: GrantDescription): MissingShare[] {
  return (level === "list" ? [] : environments).flatMap(({ prefix = "", missingSources }) =>
    missingSources.map((source) => ({
      folder: sharedFolderOf(prefix).startsWith(granted) ? sharedFolderOf(prefix) : prefix,
      source,
    })),
  );
}

export function Sources(props: {
  readonly alsoOpens?: readonly string[] | undefined;
  readonly missingShares?: readonly MissingShare[];
}): ReactNode {
  const { alsoOpens = [], missingShares = [] } = props;
  return (
    <>
      {alsoOpens.length > 0 && <Secondary>Also opens {alsoOpens.join(", ")}</Secondary>}
      {missingShares.length > 0 && (
        <Secondary>
          Lacks {sourcesIn(missingShares)} <ShareButton shares={missingShares} />
        </Secondary>
      )}
    </>
  );
}
