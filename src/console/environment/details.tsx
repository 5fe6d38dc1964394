// What the grid shows below an open cell: its note, its last change, and where it comes from.
import Button from "@cloudscape-design/components/button";
import type { ReactNode } from "react";
import { useNavigate } from "react-router";
import { formatOrigin } from "../../features/environments/shared/variables.ts";
import { principalOf } from "../ui/principal.tsx";
import { folderPath } from "../ui/folders.ts";
import { Time } from "../ui/time.tsx";
import type { Cell } from "./rows.ts";
import type { Sheet } from "./sheet.ts";

interface Props extends Cell {
  readonly sheet: Sheet;
  readonly onOverride: () => void;
  readonly onRemove: () => void;
}

export function Details({ sheet, prefix, name, source, overrides, ...cell }: Props): ReactNode {
  const navigate = useNavigate();
  const variable = sheet.side(prefix)?.variables.get(name);
  if (variable === undefined) return null;
  const { details = {} } = variable.secret;
  const editSource = (): void => {
    const selector = `[data-cell="${CSS.escape(variable.prefix + name)}"]`;
    const shown = document.querySelector<HTMLElement>(selector);
    if (shown) shown.focus();
    else void navigate(`${folderPath(variable.prefix)}&variable=${encodeURIComponent(name)}`);
  };
  const action = (label: string, onClick: () => void): ReactNode => (
    <Button variant="inline-link" onClick={onClick}>
      {label}
    </Button>
  );
  return (
    <>
      {cell.resolved !== undefined && (
        <div>
          A program gets{" "}
          <span className="mono" translate="no">
            {cell.resolved.slice(0, 500)}
          </span>
        </div>
      )}
      {cell.note !== undefined && <div>{cell.note}</div>}
      <div>
        Changed <Time at={details.lastChangedDate} />
        {details.principal !== undefined && <> by {principalOf(details)}</>}
      </div>
      {source !== undefined && (
        <>
          <div>Inherited from {formatOrigin(variable)}</div>
          <div className="row">
            {cell.mayEdit && action("Override here", cell.onOverride)}
            {action("Edit at the source", editSource)}
          </div>
        </>
      )}
      {overrides !== undefined &&
        cell.staged === undefined &&
        cell.mayRemove &&
        action("Remove override", cell.onRemove)}
    </>
  );
}
