// One cell of the grid. It becomes an editor with the focus, and stages its text on leaving.
import Button from "@cloudscape-design/components/button";
import {
  memo,
  useLayoutEffect,
  useRef,
  useState,
  type KeyboardEvent,
  type MouseEvent,
  type ReactNode,
  type RefObject,
} from "react";
import { href, proposalPath, secretPath } from "../ui/links.ts";
import { notifyError } from "../ui/notifications.tsx";
import { useUnsaved } from "../ui/unsaved.tsx";
import { withLineEnds } from "../values/draft.ts";
import { copyValue } from "../values/reveal.ts";
import { Details } from "./details.tsx";
import type { Cell } from "./rows.ts";
import type { Sheet } from "./sheet.ts";
import { plural } from "../ui/time.tsx";

type Props = Cell & { readonly sheet: Sheet };

/** Safari gives a pressed button no focus, so an editor would close before the click. */
function keepFocus(event: MouseEvent): void {
  event.preventDefault();
}

const mask = "••••••••";

export const GridCell = memo((props: Props): ReactNode => {
  const { prefix, name, state, staged, mayEdit, isMasked = false, sheet, secretName = "" } = props;
  const [isOpen, setOpen] = useState(false);
  const open = (): void => {
    setOpen(true);
  };
  const isEditor = state === "value" || mayEdit === true;
  const reveal = (): Promise<void> =>
    state === "closed"
      ? sheet.read((secret) => secret.name === secretName)
      : sheet.revealOne(prefix, name);
  const verb = state === "closed" ? "Read" : "Reveal";
  return (
    <td className={staged ?? (state === "missing" ? "missing" : props.source && "inherited")}>
      <div className="grid-cell">
        <span className="shown">
          <Content {...props} />
        </span>
        {isEditor && (
          <button
            type="button"
            className="cover"
            aria-label={`${mayEdit ? "Edit" : "View"} ${prefix}${name}`}
            data-cell={prefix + name}
            tabIndex={isOpen ? -1 : 0}
            onFocus={open}
            onClick={open}
            onMouseDown={keepFocus}
          />
        )}
        {!isEditor && secretName !== "" && (
          <a
            className="cover"
            aria-label={`Open ${secretName}`}
            href={href(secretPath(secretName))}
          />
        )}
        {isOpen && isEditor && <Editor {...props} onOpen={setOpen} />}
        {(isMasked || state === "closed") && props.mayRead && (
          <button
            type="button"
            className="action"
            aria-label={`${verb} ${prefix}${name}`}
            onClick={() => void reveal()}
          >
            {verb}
          </button>
        )}
      </div>
      <Notes {...props} />
    </td>
  );
});

const proposedWords: Readonly<Record<string, string>> = {
  create: "Addition",
  restore: "Addition",
  delete: "Removal",
};

/** Reminders begin this many days before a value expires. */
const warningDays = 30;

function Expiry({ date }: { readonly date: string }): ReactNode {
  const days = Math.ceil((Date.parse(date) - Date.now()) / 86_400_000);
  if (days <= 0) return <span className="tag expired">Expired {date}</span>;
  if (days <= warningDays) {
    return (
      <span className="tag expiring" title={date}>
        Expires in {plural(days, "day")}
      </span>
    );
  }
  return <div className="note line">Expires {date}</div>;
}

function Notes({ source, overrides, staged, note, expiry, problem, ...cell }: Cell): ReactNode {
  return (
    <>
      {cell.proposed !== undefined && (
        <a className="tag proposed" href={href(proposalPath(cell.proposalId))}>
          {proposedWords[cell.proposed] ?? "Change"} proposed
        </a>
      )}
      {source !== undefined && <div className="note line">from {source}</div>}
      {overrides !== undefined && (
        <div className="note line">
          {staged === "removed" ? "again from" : "overrides"} {overrides}
        </div>
      )}
      {note !== undefined && <div className="note line">{note}</div>}
      {expiry !== undefined && <Expiry date={expiry} />}
      {problem !== undefined && <div className="note">{problem}</div>}
    </>
  );
}

function Content({ state, text: stored, resolved: text = stored, tag, staged }: Cell): ReactNode {
  const words = {
    missing: "Missing",
    unshared: "Not shared",
    unknown: "Not known",
    other: text,
    closed: "Not read",
  };
  const word = staged === "removed" ? "Removed" : state === "value" ? undefined : words[state];
  return (
    <>
      {word !== undefined || text === "" ? (
        <span className="word">{word ?? "Empty"}</span>
      ) : (
        <span className="text mono" translate="no">
          {text?.slice(0, 200).replace(/\r?\n[^]*/, "") ?? mask}
        </span>
      )}
      {tag !== undefined && <span className="tag">{tag}</span>}
    </>
  );
}

/** The same column's cell in the next row that has an editor. */
function neighbour(from: HTMLElement, step: 1 | -1): HTMLElement | undefined {
  const cell = from.closest("td");
  const selector = `tbody td:nth-child(${(cell?.cellIndex ?? 0) + 1}) button.cover`;
  const all = [...(from.closest("table")?.querySelectorAll<HTMLElement>(selector) ?? [])];
  return all[all.findIndex((each) => cell?.contains(each)) + step];
}

/** How many rows a key moves. In a value of several lines, the arrows move the caret. */
function stepOf(event: KeyboardEvent<HTMLTextAreaElement>): 1 | -1 | undefined {
  const { key, shiftKey, nativeEvent, currentTarget } = event;
  if (shiftKey || nativeEvent.isComposing) return undefined;
  if (key === "Enter") return 1;
  return currentTarget.value.includes("\n")
    ? undefined
    : ({ ArrowDown: 1, ArrowUp: -1 } as const)[key];
}

function Editor(props: Props & { readonly onOpen: (isOpen: boolean) => void }): ReactNode {
  const { prefix, name, text, sheet, onOpen } = props;
  const [isOverriding, setOverriding] = useState(false);
  const source = isOverriding ? undefined : props.source;
  const mayEdit = props.mayEdit === true && source === undefined;
  const [typed, setTyped] = useState<string>();
  useUnsaved(typed === undefined ? "none" : "unsaved");
  const area = useSelected(typed === undefined ? text : null);
  const commit = (): void => {
    // Typing into a masked cell and deleting it again must not empty the value.
    const isNothing = typed === "" && text === undefined;
    if (typed !== undefined && !isNothing) {
      sheet.stage(prefix, [[name, { value: typed, isTyped: true }]]);
    }
    setTyped(undefined);
  };
  // The pressed button goes away, so the focus moves first.
  const onOverride = (): void => {
    area.current?.focus();
    area.current?.select();
    setOverriding(true);
    setTyped(text);
  };
  const onRemove = (): void => {
    area.current?.focus();
    setOverriding(false);
    setTyped(undefined);
    sheet.stage(prefix, [[name, { value: undefined }]]);
  };
  const value = typed ?? text ?? "";
  const onKeyDown = (event: KeyboardEvent<HTMLTextAreaElement>): void => {
    const step = stepOf(event);
    if (event.key === "Escape") setTyped(undefined);
    if (step === undefined) return;
    event.preventDefault();
    commit();
    if (!event.ctrlKey && !event.metaKey) neighbour(event.currentTarget, step)?.focus();
  };
  return (
    <div
      className={value.length > 18 ? "editor wide" : "editor"}
      onBlur={({ currentTarget, relatedTarget }) => {
        // The focus stays here while the user copies something from another window.
        if (currentTarget.contains(document.activeElement)) return;
        commit();
        if (!currentTarget.contains(relatedTarget)) onOpen(false);
      }}
    >
      <textarea
        ref={area}
        autoFocus
        className="mono"
        aria-label={`Value of ${prefix}${name}`}
        aria-describedby={`details-${prefix}${name}`}
        value={value.replace(/\r\n?/g, "\n")}
        placeholder={mayEdit ? name : mask}
        rows={Math.min(12, value.split("\n").length + Math.floor(value.length / 44))}
        readOnly={!mayEdit}
        autoComplete="off"
        autoCapitalize="off"
        spellCheck={false}
        onKeyDown={onKeyDown}
        onChange={({ target }) => {
          setTyped(withLineEnds(value, target.value));
        }}
      />
      <Tools {...props} />
      <div className="details" id={`details-${prefix}${name}`} onMouseDown={keepFocus}>
        <Details {...props} {...{ source, onOverride, onRemove }} />
      </div>
    </div>
  );
}

/** Typing replaces the value, also one that arrives after the editor has opened. */
function useSelected(text: string | undefined | null): RefObject<HTMLTextAreaElement | null> {
  const area = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => {
    if (text !== null) area.current?.setSelectionRange(0, area.current.value.length);
  }, [text]);
  return area;
}

function Tools({ prefix, name, state, staged, secretName, sheet, ...cell }: Props): ReactNode {
  const copy = async (): Promise<void> => {
    const value = await sheet.valueOf(prefix, name);
    if (typeof value === "string") await copyValue(prefix + name, { secretString: value });
  };
  const tool = (label: string, iconName: "copy" | "undo" | "remove", onClick: () => void) => (
    <Button
      variant="inline-icon"
      iconName={iconName}
      ariaLabel={`${label} ${prefix}${name}`}
      onClick={onClick}
    />
  );
  if (state !== "value") return null;
  return (
    <div className="row tight" onMouseDown={keepFocus}>
      {cell.mayRead &&
        staged !== "removed" &&
        tool("Copy", "copy", () => void copy().catch(notifyError))}
      {staged !== undefined &&
        tool("Revert", "undo", () => {
          sheet.leaveOut(prefix, name);
        })}
      {staged === undefined &&
        cell.mayRemove &&
        cell.overrides === undefined &&
        tool("Remove", "remove", () => {
          sheet.stage(prefix, [[name, { value: undefined }]]);
        })}
      {secretName !== undefined && (
        <Button
          variant="inline-icon"
          iconName="history"
          ariaLabel={`Open ${secretName}`}
          href={href(secretPath(secretName))}
        />
      )}
    </div>
  );
}
