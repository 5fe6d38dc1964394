// The variables of one environment, or of several side by side: see, edit, import and promote them.
import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import FileInput from "@cloudscape-design/components/file-input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useQuery } from "@tanstack/react-query";
import { useDeferredValue, useId, useLayoutEffect, useMemo, useState, type ReactNode } from "react";
import { useSearchParams } from "react-router";
import { useProposals } from "./proposed.tsx";
import { useSyncs } from "../syncs/list.ts";
import { folderPath } from "../ui/folders.ts";
import { codeOf, useCall } from "../ui/calls.ts";
import { TextInput } from "../ui/fields.tsx";
import { withQuery } from "../ui/links.ts";
import { PageLink, Secondary } from "../ui/text.tsx";
import { Empty, ErrorAlert, Loaded } from "../ui/states.tsx";
import { useUnsaved } from "../ui/unsaved.tsx";
import { useAutoHide } from "../values/reveal.ts";
import { Changes, type Stage } from "./changes.tsx";
import { layoutOf } from "./columns.ts";
import { EarlierProposal } from "./earlier-proposal.tsx";
import { ApplicationActions, ColumnHead, type Managed } from "./manage.tsx";
import { isUncompared, rowsOf, type Row } from "./rows.ts";
import { Sheet, type Side } from "./sheet.ts";
import { isLocked, Table } from "./table.tsx";
import { AddVariable, ReadButton, SelectionActions, Uncompared } from "./toolbar.tsx";

export interface GridProps {
  /** An application or an environment. Absent: only `prefixes`. */
  readonly folder?: string;
  /** Environments to show, even if they have no secret yet. */
  readonly prefixes: readonly string[];
  /** For a folder that is no application and no environment. */
  readonly list: ReactNode;
}

export function Grid({ folder, prefixes, list }: GridProps): ReactNode {
  const [sheet] = useState(() => new Sheet(prefixes));
  const region = useCall("Status", {}).data?.region ?? "";
  const query = useQuery({
    // The operation's name makes Watch refresh it.
    queryKey: ["ListSecrets", "grid", useId()],
    queryFn: async () => {
      const layout = await layoutOf(folder, sheet.prefixes, region);
      const hasEdits = sheet.store.get().sides.some(({ edits }) => edits.size > 0);
      if ("instead" in layout && hasEdits) throw new Error("A folder has grown too large to show.");
      return layout;
    },
    enabled: ({ state }) => region !== "" && !(state.data && "instead" in state.data),
    // Watch reports neither a changed right nor a failover.
    refetchInterval: 15_000,
    gcTime: 0,
  });
  const columns = query.data && "columns" in query.data ? query.data.columns : undefined;
  useLayoutEffect(() => {
    if (columns !== undefined) sheet.show(columns);
  }, [sheet, columns]);
  const isDenied = codeOf(query.error) === "access_denied";
  useLayoutEffect(() => {
    if (isDenied) sheet.forget();
  }, [sheet, isDenied]);
  const onColumns = (wanted: readonly string[]): void => {
    sheet.prefixes = wanted;
    void query.refetch();
  };
  const addColumns = async (added: readonly string[]): Promise<void> => {
    sheet.prefixes = [...sheet.prefixes, ...added];
    const { data: layout } = await query.refetch();
    if (layout && "columns" in layout) sheet.show(layout.columns);
  };
  return (
    <Loaded query={query}>
      {(layout) => (
        <SpaceBetween size="s">
          {"instead" in layout && layout.instead === "too large" && (
            <Alert>An environment has at most 1,000 secrets, so these are shown as a list.</Alert>
          )}
          {"columns" in layout && <EarlierProposal sheet={sheet} />}
          {"instead" in layout ? (
            list
          ) : (
            <Editing
              sheet={sheet}
              folder={folder ?? ""}
              region={region}
              addColumns={addColumns}
              managed={{ ...layout, folder, onColumns }}
            />
          )}
          {"hasOthers" in layout && layout.hasOthers && (
            <PageLink to={withQuery(folderPath(folder ?? ""), { tab: "secrets" })}>
              {folder} also has secrets outside these environments.
            </PageLink>
          )}
        </SpaceBetween>
      )}
    </Loaded>
  );
}

interface EditingProps {
  readonly sheet: Sheet;
  readonly folder: string;
  readonly region: string;
  readonly managed: Managed;
  readonly addColumns: (prefixes: readonly string[]) => Promise<void>;
}

function Editing({ sheet, folder, region, managed, addColumns }: EditingProps): ReactNode {
  const state = sheet.store.use();
  const { sides } = state;
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set());
  const [stage, setStage] = useState<Stage>();
  const { proposals, outcomes } = useProposals(folder, sides);
  const syncs = useSyncs(folder, sides);
  const all = useMemo(() => rowsOf(state, region, proposals), [state, region, proposals]);
  const { view, setView, rows, doubts } = useFilter(all);
  // Only what is on screen can be selected, so that nothing out of sight is changed.
  const names = rows.flatMap((row) => (row.isVariable && chosen.has(row.name) ? row.name : []));
  const targets = targetsAmong(sides);
  const [first] = targets;
  useUnsaved(sides.some(({ edits }) => edits.size > 0) ? "unsaved" : "none");
  useAutoHide(state.revealed, () => {
    sheet.hide();
  });
  if (sides.length === 0) return null;
  const onDone = (next: "review" | "stay"): void => {
    setChosen(new Set());
    if (next === "review") setStage("review");
  };
  return (
    <SpaceBetween size="s">
      <ErrorAlert error={state.error} />
      <Filters view={view} onView={setView} isApplication={sides.length > 1}>
        <ReadButton sheet={sheet} />
        <ApplicationActions managed={managed} sides={sides} />
      </Filters>
      {(first !== undefined || sides.some(({ own, edits }) => own.size + edits.size > 0)) && (
        <Changes sheet={sheet} folder={folder} targets={targets} stage={stage} onStage={setStage}>
          {names.length > 0 ? (
            <SelectionActions {...{ sheet, names, onDone, addColumns }} />
          ) : (
            first !== undefined && (
              <>
                <AddVariable
                  sheet={sheet}
                  prefix={first}
                  onAdd={() => {
                    setView(everything);
                  }}
                />
                <FileInput
                  value={[]}
                  onChange={({ detail }) => {
                    setStage(detail.value[0]);
                  }}
                >
                  Import
                </FileInput>
              </>
            )
          )}
        </Changes>
      )}
      {outcomes}
      {doubts.length > 0 && <Uncompared sheet={sheet} rows={doubts} />}
      <Table
        {...{ sheet, sides, folder, rows }}
        selected={first === undefined ? undefined : chosen}
        onSelect={setChosen}
        head={(side, heading) => <ColumnHead {...{ managed, sides, side, heading, ...syncs }} />}
      />
      {!sides.every(isLocked) && doubts.length === 0 && (
        <Hint shown={rows.length} all={all.length} isWriter={first !== undefined} />
      )}
    </SpaceBetween>
  );
}

/** The folders that take edits, beginning with those that need no approval. */
function targetsAmong(sides: readonly Side[]): string[] {
  return (["write", "propose"] as const).flatMap((right) =>
    sides.filter(({ may }) => may[right]).map(({ prefix }) => prefix),
  );
}

function Hint(props: {
  readonly shown: number;
  readonly all: number;
  readonly isWriter: boolean;
}): ReactNode {
  const { shown, all, isWriter } = props;
  if (all === 0) {
    return (
      <Empty title="No variables yet">
        {isWriter && "Add one, or import, paste or drop a .env file."}
      </Empty>
    );
  }
  if (shown === 0) return <Empty title="No matches" />;
  return (
    <Secondary>
      Each secret value that you reveal, copy, compare or promote is read, and audited.
      {isWriter && " Enter moves down, Shift-Enter adds a line, and Ctrl-Enter opens the review."}
    </Secondary>
  );
}

const everything: View = { text: "", onlyDifferences: false };

interface View {
  readonly text: string;
  readonly onlyDifferences: boolean;
}

function rowsIn({ text, onlyDifferences }: View, all: readonly Row[]): Row[] {
  return all.filter(
    ({ name, verdict }) =>
      name.toLowerCase().includes(text.trim().toLowerCase()) &&
      (!onlyDifferences || verdict === "Missing" || verdict === "Differs"),
  );
}

interface Filtered {
  readonly view: View;
  readonly setView: (view: View) => void;
  readonly rows: readonly Row[];
  /** The rows that are hidden although they may differ. */
  readonly doubts: readonly Row[];
}

function useFilter(all: readonly Row[]): Filtered {
  const [parameters] = useSearchParams();
  const [view, setView] = useState({ ...everything, text: parameters.get("variable") ?? "" });
  const shown = useDeferredValue(view);
  const named = shown.onlyDifferences ? rowsIn({ ...everything, text: shown.text }, all) : [];
  return { view, setView, rows: rowsIn(shown, all), doubts: named.filter(isUncompared) };
}

function Filters(props: {
  readonly view: View;
  readonly onView: (view: View) => void;
  readonly isApplication: boolean;
  readonly children: ReactNode;
}): ReactNode {
  const { view, onView } = props;
  return (
    <div className="row">
      <TextInput
        type="search"
        ariaLabel="Find variables"
        placeholder="Find variables"
        value={view.text}
        onChange={(text) => {
          onView({ ...view, text });
        }}
      />
      {props.isApplication && (
        <Checkbox
          checked={view.onlyDifferences}
          onChange={({ detail }) => {
            onView({ ...view, onlyDifferences: detail.checked });
          }}
        >
          Only missing and differing
        </Checkbox>
      )}
      <span className="grow" />
      {props.children}
    </div>
  );
}
