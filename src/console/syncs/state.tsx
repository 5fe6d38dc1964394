// A sync's state, in a column's heading and in the dialogs.
import StatusIndicator, {
  type StatusIndicatorProps,
} from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import { nameState } from "../../features/syncs/shared/words.ts";
import { Time } from "../ui/time.tsx";
import type { Sync } from "./list.ts";

const indicators: Readonly<Record<string, StatusIndicatorProps.Type>> = {
  current: "success",
  pending: "in-progress",
  paused: "stopped",
  failing: "error",
};

export function State({ sync }: { readonly sync: Sync }): ReactNode {
  return (
    <StatusIndicator type={indicators[sync.state] ?? "info"}>{nameState(sync)}</StatusIndicator>
  );
}

export function ColumnSync(props: { readonly sync: Sync; readonly onOpen: () => void }): ReactNode {
  const { sync, onOpen } = props;
  const { prefix, name, destination, cause, notes, comparedDate, principal } = sync;
  return (
    <div className="column-sync" role="group" aria-label={`Sync ${name}`}>
      <div className="row">
        {/* The server gives the details, and with them the principal, only to some users. */}
        {principal === undefined ? (
          <span>Sync {name}</span>
        ) : (
          <button
            type="button"
            className="action column-offer"
            aria-label={`Sync ${name} of ${prefix}`}
            onClick={onOpen}
          >
            Sync {name}
          </button>
        )}
        <State sync={sync} />
      </div>
      <div className="note wrap">
        {destination}
        {comparedDate !== undefined && (
          <>
            , compared <Time at={comparedDate} />
          </>
        )}
      </div>
      {cause !== undefined && <div className="note wrap">{cause}</div>}
      {notes.length > 0 && <div className="note wrap">{notes.join(" ")}</div>}
      {/* The cause names a command, although the console can do the same. */}
      {sync.state === "failing" && principal !== undefined && (
        <button
          type="button"
          className="action column-offer"
          aria-label={`Repair the sync ${name} of ${prefix}`}
          onClick={onOpen}
        >
          Repair the sync
        </button>
      )}
    </div>
  );
}
