// The grid itself. It is a plain table, because a thousand cells of Cloudscape's would lag.
import { RequestButton } from "../grants/lazy-request-button.tsx";
import { endlessReview, requiresReview } from "../../contract/errors/required-review.ts";
import { formatTime } from "../ui/time.tsx";
import Icon from "@cloudscape-design/components/icon";
import { useDeferredValue, type ReactNode } from "react";
import { doubtfulFolders } from "../../features/environments/shared/results.ts";
import { folderPath } from "../ui/folders.ts";
import { breakable } from "../ui/breakable.tsx";
import { href } from "../ui/links.ts";
import { GridCell } from "./cell.tsx";
import "../folders/grid.css";
import type { Row } from "./rows.ts";
import type { Sheet, Side } from "./sheet.ts";

/** More than fit on a screen. They are shown before the rest is rendered. */
const firstRows = 30;

export function isLocked({ isPartial, secrets, may, edits }: Side): boolean {
  return isPartial && secrets.length + edits.size === 0 && !may.write && !may.propose;
}

interface Props {
  readonly sheet: Sheet;
  readonly sides: readonly Side[];
  /** What the columns' names begin with. */
  readonly folder: string;
  readonly rows: readonly Row[];
  /** Absent if nothing can be done with a selection. */
  readonly selected: ReadonlySet<string> | undefined;
  readonly onSelect: (names: ReadonlySet<string>) => void;
  /** Puts the controls of an environment around the heading of its column. */
  readonly head: (side: Side, heading: ReactNode) => ReactNode;
}

export function Table({ sheet, sides, folder, rows, selected, onSelect, head }: Props): ReactNode {
  const limit = useDeferredValue(Infinity, firstRows);
  const names = rows.filter(({ isVariable }) => isVariable).map(({ name }) => name);
  const box = (label: string, some: readonly string[]): ReactNode =>
    selected && (
      <input
        type="checkbox"
        aria-label={label}
        checked={some.length > 0 && some.every((name) => selected.has(name))}
        onChange={({ target }) => {
          const rest = [...selected].filter((name) => !some.includes(name));
          onSelect(new Set(target.checked ? [...rest, ...some] : rest));
        }}
      />
    );
  return (
    <div className="grid" role="region" aria-label="Variables" tabIndex={0}>
      <table>
        <thead>
          <tr>
            <th scope="col">
              <div className="grid-name">{box("Select all variables", names)} Name</div>
            </th>
            {sides.map((side) => (
              <th key={side.prefix} scope="col" className={isLocked(side) ? undefined : "values"}>
                {head(side, <Heading side={side} folder={folder} />)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, limit).map(({ id, name, isVariable, cells, verdict }) => (
            <tr key={id}>
              <th scope="row">
                <div className="grid-name">
                  {isVariable ? (
                    box(`Select ${name}`, [name])
                  ) : (
                    <Icon name="key" variant="subtle" />
                  )}
                  <span className="mono grow" translate="no">
                    {breakable(name, /(?<=[/_])/)}
                  </span>
                  {verdict && <span className={`tag ${verdict.toLowerCase()}`}>{verdict}</span>}
                </div>
              </th>
              {sides.map((side, at) => {
                const cell = isLocked(side) ? undefined : cells[at];
                return cell ? (
                  <GridCell key={side.prefix} {...cell} sheet={sheet} />
                ) : (
                  <td key={side.prefix} className="locked" />
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Heading({ side, folder }: { readonly side: Side; readonly folder: string }): ReactNode {
  const { prefix, isPartial, primaryRegion, requestablePrefix: requestable, may } = side;
  const name = prefix.slice(prefix.startsWith(folder) ? folder.length : 0, -1);
  const note = Object.entries({
    "No access": isLocked(side) && requestable === undefined,
    "You may not see all of it": isPartial && !isLocked(side),
    [`Replica: change it in ${primaryRegion}`]: primaryRegion !== undefined,
    [may.read ? "Read only" : "Names only"]:
      !may.write && !isLocked(side) && !(may.read && may.propose),
  }).find(([, applies]) => applies)?.[0];
  return (
    <>
      <span className="unbroken">
        {isLocked(side) && <Icon name="lock-private" ariaLabel="Locked" />}{" "}
        {name === "" ? "Value" : <a href={href(folderPath(prefix))}>{name}</a>}
      </span>
      {side.isProtected && (
        <div className="note">
          <Icon name="security" size="small" /> Protected
        </div>
      )}
      {note !== undefined && <div className="note">{note}</div>}
      {(may.propose || requiresReview(side)) && (
        <div className="note">Changes need approval{describeEnd(side)}</div>
      )}
      {side.included
        .filter((each) => each.isPartial)
        .map((each) => (
          <div key={each.prefix} className="note">
            You may not see all of {each.prefix}{" "}
            {each.requestablePrefix && <RequestButton prefix={each.requestablePrefix} />}
          </div>
        ))}
      {doubtfulFolders([...side.included, side]).length > 0 && (
        <div className="note">Unread secrets may override what it inherits</div>
      )}
      {requestable !== undefined && (
        <div>
          <RequestButton prefix={requestable} />
        </div>
      )}
    </>
  );
}

function describeEnd(side: Side): string {
  const until = side.reviewEndDate ?? endlessReview;
  return requiresReview(side) && until !== endlessReview ? ` until ${formatTime(until)}` : "";
}
