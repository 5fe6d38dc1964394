// Starts a new proposal from one of the user's own, which the address of the grid names. Its
// reason, new rows and removals carry over. Its values do not, because its author may be unable to
// read them, and closing it erases them.
import Alert from "@cloudscape-design/components/alert";
import { useEffect, useEffectEvent, type ReactNode } from "react";
import { concernsDefinition } from "../../contract/environment-definition.ts";
import { isNamedByValue } from "../../features/environments/shared/variables.ts";
import type { Proposal } from "../../generated/public-contract.ts";
import { useEarlierProposal } from "../effects/propose.tsx";
import { proposalPath } from "../ui/links.ts";
import { PageLink } from "../ui/text.tsx";
import { ownVariable, type Sheet } from "./sheet.ts";

function carryOver(sheet: Sheet, { folder = "", changes }: Proposal): void {
  for (const { name = "", action } of changes) {
    if (concernsDefinition(name) || isNamedByValue(folder, { name })) continue;
    const variable = name.slice(folder.length);
    const isStored = ownVariable(sheet.side(folder), variable)?.secret.name === name;
    if (action !== "delete") sheet.addRow(variable);
    else if (isStored) sheet.stage(folder, [[variable, { value: undefined }]]);
  }
}

export function EarlierProposal({ sheet }: { readonly sheet: Sheet }): ReactNode {
  const [proposal] = useEarlierProposal();
  const { proposalId, folder = "", reason, status, changes = [] } = proposal ?? {};
  const onLoaded = useEffectEvent(() => {
    if (proposal !== undefined) carryOver(sheet, proposal);
  });
  useEffect(() => {
    onLoaded();
  }, [proposalId]);
  if (proposal === undefined) return null;
  // The list stays as it is during the edits, or the grid would move under the pointer.
  const names = changes
    .filter(({ name = "", action }) => action !== "delete" || isNamedByValue(folder, { name }))
    .map(({ name = "" }) => name.slice(folder.length));
  return (
    <Alert>
      You are starting from your proposal{" "}
      <PageLink to={proposalPath(proposalId)}>{reason}</PageLink>.
      {status === "pending" && " It stays pending until you withdraw it."}
      {names.length > 0 && (
        <div className="wrap">
          Values are not carried over, so enter these again: {names.join(", ")}.
        </div>
      )}
    </Alert>
  );
}
