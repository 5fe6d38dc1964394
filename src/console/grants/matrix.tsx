// An application's grants as holders by environments. Changes are staged until they are saved.
import Button from "@cloudscape-design/components/button";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState, type CSSProperties, type ReactNode } from "react";
import { call } from "../api.ts";
import "../folders/grid.css";
import { lastPart } from "../folders/inside.ts";
import { useChecks } from "../ui/can.ts";
import { useTask } from "../ui/change.ts";
import { HolderInput, holderNamed } from "../ui/holders.tsx";
import { shownName } from "../ui/links.ts";
import { notify } from "../ui/notifications.tsx";
import { ErrorAlert } from "../ui/states.tsx";
import { Secondary } from "../ui/text.tsx";
import { plural } from "../ui/time.tsx";
import { useUnsaved } from "../ui/unsaved.tsx";
import { Administrators } from "./administrators.tsx";
import { GrantHolder } from "./grant-holder.tsx";
import { describeRevoked } from "../../features/grants/shared/revocation.ts";
import { useSharedAccess, type Access } from "./shared-access.ts";
import { Cell, contains } from "./matrix-cell.tsx";
import "./matrix.css";
import { ShareButton } from "../effects/share-offer.tsx";
import { sharesLackedBy } from "./sources.tsx";
import { useWarnings } from "./warnings.tsx";

/** A holder, or the index of a row that the user has added. */
type Row = string | number;

interface Edit {
  readonly row: Row;
  readonly prefix: string;
  /** A level, or `revoke`. */
  readonly level: string;
}

interface Draft {
  /** The names that are typed into the added rows. */
  readonly added: readonly string[];
  readonly edits: readonly Edit[];
}

const emptyDraft: Draft = { added: [], edits: [] };

interface Props {
  /** The application's folder, and then its environments. */
  readonly columns: readonly string[];
  readonly grants: readonly Access[];
}

function nameOf(row: Row, { added }: Draft): string {
  return typeof row === "string" ? row : (added[row] ?? "").trim();
}

/**
 * Revocations go last, so that a holder whose grant moves is never without access. The outermost
 * one ends the order, because it takes the inner grants with it.
 */
function inSavingOrder(edits: readonly Edit[]): readonly Edit[] {
  const isLast = ({ level }: Edit): number => Number(level === "revoke");
  return edits.toSorted(
    (one, other) => isLast(one) - isLast(other) || other.prefix.length - one.prefix.length,
  );
}

/** Returns the warnings. `others` are the holder's other edits. */
async function saveEdit(holder: string, { prefix, level }: Edit, others: readonly Edit[]) {
  if (level !== "revoke") return (await call("PutGrant", { holder, prefix, level })).warnings;
  // The user may be moving the grant from an application to one of its environments.
  const isMoved = others.some((each) => each.level !== "revoke" && each.prefix.startsWith(prefix));
  const laterPrefixes = others.flatMap((each) => (each.level === "revoke" ? each.prefix : []));
  const request = { holder, prefix, withInnerGrants: !isMoved, laterPrefixes };
  const response = await call("DeleteGrant", request);
  const { text, isFailure } = describeRevoked(holder, prefix, response);
  return isFailure && !isMoved ? [text, ...response.warnings] : response.warnings;
}

export function Matrix({ columns, grants }: Props): ReactNode {
  const [draft, setDraft] = useState(emptyDraft);
  const [alerts, onWarnings] = useWarnings();
  const { run, isPending, error, reset } = useTask();
  const mayGrant = useChecks(columns.map((prefix) => ["PutGrant", prefix])).includes(true);
  const shared = useSharedAccess(grants);
  const { added, edits } = draft;
  useUnsaved(edits.length > 0 ? "unsaved" : "none");
  const discard = (): void => {
    setDraft(emptyDraft);
    reset();
  };
  const save = async (): Promise<void> => {
    const warnings = new Set<string>();
    const ordered = inSavingOrder(edits);
    for (const [at, edit] of ordered.entries()) {
      const holder = await holderNamed(nameOf(edit.row, draft));
      const others = edits.filter((each) => each.row === edit.row && each !== edit);
      for (const each of await saveEdit(holder, edit, others)) warnings.add(each);
      onWarnings([...warnings]);
      setDraft({ added, edits: ordered.slice(at + 1) });
    }
    notify(`Saved ${plural(edits.length, "change")}.`);
    discard();
  };
  return (
    <SpaceBetween size="s">
      {alerts}
      {error && <ErrorAlert error={error} />}
      {error && <div>The highlighted cells are not saved.</div>}
      <div className="row">
        {mayGrant && (
          <Button
            disabled={isPending}
            onClick={() => {
              setDraft({ edits, added: [...added, ""] });
            }}
          >
            Add holder
          </Button>
        )}
        <ShareAll grants={grants} />
        <span className="grow" />
        {edits.length + added.length > 0 && (
          <>
            <Button variant="link" disabled={isPending} onClick={discard}>
              Discard
            </Button>
            <Button
              variant="primary"
              loading={isPending}
              disabled={edits.length === 0 || edits.some(({ row }) => nameOf(row, draft) === "")}
              onClick={() => void run(save)}
            >
              Save {plural(edits.length, "change")}
            </Button>
          </>
        )}
      </div>
      <div className="grid matrix" role="region" aria-label="Access" tabIndex={0} inert={isPending}>
        <Table {...{ columns, draft }} grants={[...grants, ...shared.access]} onDraft={setDraft} />
      </div>
      <Administrators />
      <Notes mayGrant={mayGrant} isComplete={shared.isComplete} />
    </SpaceBetween>
  );
}

function Notes(props: Readonly<Record<"mayGrant" | "isComplete", boolean>>): ReactNode {
  return (
    <Secondary>
      {props.mayGrant && "Select a level to change it. "}These are the grants that you may see.
      {!props.isComplete && " Not all access through shares has been loaded."} Policies can allow or
      deny more.
    </Secondary>
  );
}

function ShareAll({ grants }: Pick<Props, "grants">): ReactNode {
  const lacked = grants.flatMap(sharesLackedBy);
  if (lacked.length === 0) return null;
  return (
    <div>
      <StatusIndicator type="warning">Some holders lack a source.</StatusIndicator>{" "}
      <ShareButton shares={lacked} label="Share all" />
    </div>
  );
}

function Table(
  props: Props & { readonly draft: Draft; readonly onDraft: (draft: Draft) => void },
): ReactNode {
  const { columns, grants, draft, onDraft } = props;
  const { added, edits } = draft;
  const shown = grants.filter((grant) => columns.some((prefix) => contains(grant, prefix)));
  const sorted = shown.map(({ holder = "" }) => holder).sort();
  // A staged edit keeps its row, even if a colleague revokes the holder's last grant.
  const rows = new Set([...added.keys(), ...sorted, ...edits.map(({ row }) => row)]);
  const grantOf = (row: Row): Access | undefined => shown.find(({ holder }) => holder === row);
  const cell = (row: Row, prefix: string): ReactNode => {
    const staged = edits.find((each) => each.row === row && each.prefix === prefix);
    const others = edits.filter((each) => each !== staged);
    return (
      <Cell
        key={prefix}
        prefix={prefix}
        label={`Level of ${shownName(nameOf(row, draft)) || "the new holder"} on ${prefix}`}
        holder={nameOf(row, draft)}
        isServiceToken={(grantOf(row)?.serviceToken ?? grantOf(row)?.sync) !== undefined}
        grants={shown.filter(({ holder }) => holder === row)}
        staged={staged?.level}
        onStage={(level) => {
          onDraft({ added, edits: level === "" ? others : [...others, { row, prefix, level }] });
        }}
      />
    );
  };
  return (
    <table style={{ "--columns": columns.length } as CSSProperties}>
      <thead>
        <tr>
          <th scope="col">Holder</th>
          {columns.map((prefix, at) => (
            <th key={prefix} scope="col">
              {at === 0 ? "All" : lastPart(prefix)}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {Array.from(rows, (row) => (
          <tr key={row}>
            <th scope="row">
              {typeof row === "string" ? (
                <GrantHolder grant={grantOf(row) ?? { holder: row }} />
              ) : (
                <HolderInput
                  ariaLabel="New holder"
                  value={added[row] ?? ""}
                  onChange={(name) => {
                    onDraft({ edits, added: added.with(row, name) });
                  }}
                />
              )}
            </th>
            {columns.map((prefix) => cell(row, prefix))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
