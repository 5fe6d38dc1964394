// The controls above the grid: for reading, for adding, and for the selected rows.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import ButtonDropdown from "@cloudscape-design/components/button-dropdown";
import { useQuery } from "@tanstack/react-query";
import { lazy, Suspense, useState, type ReactNode } from "react";
import { isVariableName } from "../../features/environments/shared/changes.ts";
import { mayNameLogin } from "../../features/environments/shared/engines.ts";
import { allowedAmong } from "../ui/can.ts";
import { TextInput } from "../ui/fields.tsx";
import { lastPart } from "../folders/inside.ts";
import { NameButton } from "./name-button.tsx";
import type { Row } from "./rows.ts";
import { isReadable, ownVariable, secretsOf, type Sheet, type Side, type State } from "./sheet.ts";

const nameRule = "A name has up to 256 letters, digits and characters of _.-";

function isAllCompared({ sides, problems, isCompared }: State): boolean {
  const all = sides.filter(isReadable).flatMap(secretsOf);
  return isCompared || all.every(({ name, value }) => value !== undefined || problems.has(name));
}

async function compare(sheet: Sheet): Promise<void> {
  await sheet.compare((await import("./comparison.ts")).judgeRows);
}

const maxNamed = 10;

/** The rows that a filter for differences hides although they may differ. */
export function Uncompared({
  sheet,
  rows,
}: {
  readonly sheet: Sheet;
  readonly rows: readonly Row[];
}): ReactNode {
  const state = sheet.store.use();
  const names = rows.map(({ name }) => name);
  const action = !isAllCompared(state) && (
    <Button loading={state.reads > 0} onClick={() => void compare(sheet)}>
      Compare them
    </Button>
  );
  return (
    <div role="status">
      <Alert header={`${names.length} not compared`} action={action}>
        {names.slice(0, maxNamed).join(", ")}
        {names.length > maxNamed && " and others"} may differ.{" "}
        {action === false
          ? "They depend on values that cannot be read or resolved here."
          : "Comparing reads all values, which is audited, and shows none."}
      </Alert>
    </div>
  );
}

/** Comparing reads every value and shows none. */
export function ReadButton({ sheet }: { readonly sheet: Sheet }): ReactNode {
  const state = sheet.store.use();
  const { sides, revealed } = state;
  const [isPending, setPending] = useState(false);
  const readable = sides.filter(isReadable);
  const compares = readable.length > 1 && !isAllCompared(state);
  const press = async (): Promise<void> => {
    setPending(true);
    await (compares ? compare(sheet) : sheet.revealAll());
    setPending(false);
  };
  if (readable.length === 0) return null;
  if (revealed !== undefined) {
    return (
      <Button
        onClick={() => {
          sheet.hide();
        }}
      >
        Hide values
      </Button>
    );
  }
  return (
    <Button loading={isPending} onClick={() => void press()}>
      {compares ? "Read and compare values" : "Reveal values"}
    </Button>
  );
}

interface AddProps {
  readonly sheet: Sheet;
  /** The first folder that the user may change. */
  readonly prefix: string;
  readonly onAdd: () => void;
}

/** Takes `NAME`, and then moves to its value, or `NAME=value`. */
export function AddVariable({ sheet, prefix, onAdd }: AddProps): ReactNode {
  const [typed, setTyped] = useState("");
  const [, name = "", value] = /^\s*([^=]*?)\s*(?:=(.*))?$/.exec(typed) ?? [];
  const isValid = isVariableName(name);
  const [unclear, setUnclear] = useState<string>();
  const add = async (): Promise<void> => {
    setTyped("");
    const wish =
      value === undefined ? undefined : (await import("./typed-line.ts")).parseLine(name, value);
    if (wish === "unclear") {
      setTyped(typed);
      setUnclear(typed);
      return;
    }
    onAdd();
    sheet.addRow(name);
    if (wish !== undefined) sheet.stage(prefix, [[name, { ...wish, isTyped: true }]]);
    requestAnimationFrame(() => {
      const cell = document.querySelector<HTMLElement>(`[aria-label="Edit ${prefix}${name}"]`);
      if (value === undefined) cell?.focus();
      else cell?.scrollIntoView({ block: "nearest" });
    });
  };
  return (
    <form
      className="row"
      onSubmit={(event) => {
        event.preventDefault();
        if (isValid) void add();
      }}
    >
      <TextInput
        name="new-variable"
        ariaLabel="New variable"
        placeholder="NAME or NAME=value"
        invalid={typed !== "" && !isValid}
        value={typed}
        onChange={setTyped}
      />
      <Button iconName="add-plus" disabled={!isValid} disabledReason={nameRule}>
        Add
      </Button>
      {typed !== "" && !isValid && <span role="alert">{nameRule}</span>}
      {typed === unclear && (
        <span role="alert">
          Programs disagree about the quotes, # or $ in this line. Add only the name, and then type
          its value.
        </span>
      )}
    </form>
  );
}

const RotateDialog = lazy(async () => ({ default: (await import("./rotate.tsx")).RotateDialog }));

function RotateButton({
  sheet,
  name,
}: {
  readonly sheet: Sheet;
  readonly name: string;
}): ReactNode {
  const { sides } = sheet.store.use();
  const [prefix, setPrefix] = useState<string>();
  const holders = sides.filter((side) => ownVariable(side, name) && side.may.write);
  const { data: allowed } = useQuery({
    queryKey: ["may rotate", name, holders.map((each) => each.prefix)],
    queryFn: () =>
      allowedAmong(
        "RotateSecret",
        holders.map((each) => each.prefix + name),
      ),
  });
  const items = holders
    .filter((each) => allowed?.has(each.prefix + name))
    .map(({ prefix: id, edits }) => ({
      id,
      text: `In ${lastPart(id)}`,
      disabled: edits.size > 0,
      disabledReason: "Save or discard its changes first.",
    }));
  const close = (): void => {
    setPrefix(undefined);
  };
  if (items.length === 0) return null;
  return (
    <>
      <ButtonDropdown
        items={items}
        onItemClick={({ detail }) => {
          setPrefix(detail.id);
        }}
      >
        Rotate
      </ButtonDropdown>
      <Suspense>
        {prefix !== undefined && <RotateDialog {...{ prefix, name }} onClose={close} />}
      </Suspense>
    </>
  );
}

interface SelectionProps {
  readonly sheet: Sheet;
  readonly names: readonly string[];
  readonly onDone: (next: "review" | "stay") => void;
  readonly addColumns: (prefixes: readonly string[]) => Promise<void>;
}

export function SelectionActions({ sheet, names, onDone, addColumns }: SelectionProps): ReactNode {
  const { sides } = sheet.store.use();
  const [only = ""] = names;
  const has = ({ variables, edits }: Side, name: string): boolean =>
    variables.has(name) || edits.has(name);
  const holders = sides.filter((side) => names.some((name) => has(side, name)));
  // A change usually goes on to the next column.
  const pairs = holders
    .filter(({ may, isPartial }) => may.read || isPartial)
    .flatMap((from) => sides.map((to, at) => ({ from, to, steps: at - sides.indexOf(from) })))
    .filter(({ to, steps }) => steps !== 0 && (to.may.write || to.may.propose))
    .sort((one, other) => Number(one.steps !== 1) - Number(other.steps !== 1));
  const promote = async (at: number): Promise<void> => {
    const { stagePromotion } = await import("./moves.ts");
    await stagePromotion(sheet, names, pairs[at]?.from.prefix ?? "", pairs[at]?.to.prefix ?? "");
    onDone("review");
  };
  const rename = async (to: string): Promise<void> => {
    await (await import("./moves.ts")).stageRename(sheet, { from: only, to }, addColumns);
    onDone("stay");
  };
  const owners = holders.filter((side) =>
    names.some((name) => ownVariable(side, name) ?? side.edits.has(name)),
  );
  const deletable = owners.filter(({ may }) => may.delete);
  // Tidying one's own columns must not also propose a removal from production.
  const removable = deletable.length > 0 ? deletable : owners.filter(({ may }) => may.propose);
  const remove = (): void => {
    for (const { prefix } of removable) {
      sheet.stage(
        prefix,
        names.map((name) => [name, { value: undefined }]),
      );
    }
    onDone("stay");
  };
  const items = pairs.map(({ from, to }, at) => ({
    id: String(at),
    text: `From ${lastPart(from.prefix)} to ${lastPart(to.prefix)}`,
  }));
  return (
    <>
      <span>{names.length} selected</span>
      {items.length > 0 && (
        <ButtonDropdown items={items} onItemClick={({ detail }) => void promote(Number(detail.id))}>
          Promote
        </ButtonDropdown>
      )}
      {names.length === 1 && deletable.length > 0 && (
        <NameButton
          label="Rename"
          description="It reads the values in each column that you may change. The references to it follow, and it keeps its key, tags and note. Access that was given by name does not follow."
          initial={only}
          problemOf={(name) =>
            isVariableName(name)
              ? sides.some((side) => has(side, name)) && `${name} exists.`
              : nameRule
          }
          onName={(name) => void rename(name)}
        />
      )}
      {names.length === 1 && mayNameLogin(only) && <RotateButton sheet={sheet} name={only} />}
      {removable.length > 0 && <Button onClick={remove}>Remove</Button>}
    </>
  );
}
