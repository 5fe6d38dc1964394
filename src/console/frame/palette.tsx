// The command palette: screens, actions, syncs and secrets, from the keyboard.
import Box from "@cloudscape-design/components/box";
import Icon, { type IconProps } from "@cloudscape-design/components/icon";
import Input from "@cloudscape-design/components/input";
import Modal from "@cloudscape-design/components/modal";
import { useEffect, useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import { signOut } from "../api.ts";
import { usePaged } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { FocusFirstField } from "../ui/dialog.tsx";
import { useSyncs } from "../syncs/list.ts";
import { folderPath } from "../ui/folders.ts";
import { secretPath } from "../ui/links.ts";
import { notifyError } from "../ui/notifications.tsx";
import { useDebounced, wordFilters } from "../ui/search.ts";
import { ErrorAlert } from "../ui/states.tsx";
import { pathOf, type ScreenRow } from "./screens.ts";
import { toggleTheme } from "./theme.ts";

interface Command {
  readonly label: string;
  readonly kind: "Screen" | "Action" | "Sync" | "Secret";
  /** A path, or what to do. */
  readonly target: string | (() => unknown);
}

const icons: Readonly<Record<Command["kind"], IconProps.Name>> = {
  Screen: "arrow-right",
  Action: "command-prompt",
  Sync: "refresh",
  Secret: "key",
};

function useFixedCommands(offered: readonly ScreenRow[]): readonly Command[] {
  const [mayCreate, mayList] = [useCan("CreateSecret"), useCan("ListSecrets")];
  const actions = [
    [mayCreate, "Create a secret", "/secrets/create"],
    [mayList, "Show deleted secrets", "/secrets/deleted"],
    [true, "Switch between light and dark", toggleTheme],
    [true, "Sign out", () => signOut().catch(notifyError)],
  ] as const;
  return [
    ...offered.map((row): Command => ({
      label: row.title ?? "",
      kind: "Screen",
      target: pathOf(row),
    })),
    ...actions
      .filter(([isOffered]) => isOffered)
      .map(([, label, target]): Command => ({ label, kind: "Action", target })),
  ];
}

/** A sync is shown beside its environment's name. */
function useSyncCommands(typed: string): readonly Command[] {
  const { items = [] } = useSyncs("").syncs ?? {};
  return (typed === "" ? [] : items).map(({ name, prefix, destination }) => ({
    label: `Sync ${name} of ${prefix} to ${destination}`,
    kind: "Sync",
    target: folderPath(prefix),
  }));
}

/** A user who may not list secrets can still open one by its name. */
function useSecretCommands(typed: string): { found: Command[]; isDone: boolean; error: unknown } {
  const mayList = useCan("ListSecrets") === true;
  const settled = useDebounced(typed);
  const filters = wordFilters(settled);
  const enabled = mayList && filters.length > 0;
  const request = { filters, maxResults: 8 };
  const paged = usePaged("ListSecrets", request, (page) => page.secretList, { enabled });
  const isDone = settled === typed && !(enabled && (paged.isLoading || paged.isStale));
  const listed = enabled ? paged.items.map(({ name = "" }) => name).sort() : [];
  const names = mayList || !/^[\w/+=.@!-]+$/.test(typed) ? listed : [typed];
  const found = names.map((label): Command => ({
    label,
    kind: "Secret",
    target: secretPath(label),
  }));
  return { found, isDone, error: paged.error };
}

interface PaletteProps {
  readonly offered: readonly ScreenRow[];
  readonly onClose: () => void;
}

export function Palette({ offered, onClose }: PaletteProps): ReactNode {
  const navigate = useNavigate();
  const [typed, setTyped] = useState("");
  const [position, setPosition] = useState(0);
  // Enter that is pressed before the search has returned applies to its result.
  const [isEntered, setEntered] = useState(false);
  const secrets = useSecretCommands(typed.trim());
  const words = typed.toLowerCase().split(" ");
  const syncs = useSyncCommands(typed.trim());
  const isMatch = ({ label }: Command): boolean =>
    words.every((word) => label.toLowerCase().includes(word));
  // Syncs come last, so that a secret's name and Enter still open that secret.
  const commands = [
    ...useFixedCommands(offered).filter(isMatch),
    ...secrets.found,
    ...syncs.filter(isMatch).slice(0, 8),
  ];
  const at = Math.min(position, commands.length - 1);
  const run = ({ target }: Command): void => {
    onClose();
    if (typeof target === "string") void navigate(target);
    else target();
  };
  useEffect(() => {
    const chosen = commands[at];
    if (!isEntered || (!secrets.isDone && !["Screen", "Action"].includes(String(chosen?.kind)))) {
      return;
    }
    setEntered(false);
    if (chosen !== undefined) run(chosen);
  });
  return (
    <Modal visible header="Go to" position="top" onDismiss={onClose}>
      <FocusFirstField>
        <Input
          type="search"
          ariaLabel="Search secrets, screens and actions"
          placeholder="Search secrets, screens and actions"
          value={typed}
          nativeInputAttributes={{
            role: "combobox",
            "aria-expanded": commands.length > 0,
            "aria-controls": "commands",
            "aria-activedescendant": at < 0 ? undefined : `command-${at}`,
          }}
          onChange={({ detail }) => {
            setTyped(detail.value);
            setPosition(0);
          }}
          onKeyDown={(event) => {
            const step = { ArrowDown: 1, ArrowUp: commands.length - 1 }[event.detail.key];
            if (event.detail.key === "Enter") setEntered(true);
            if (step === undefined) return;
            event.preventDefault();
            setPosition((at + step) % commands.length || 0);
          }}
        />
      </FocusFirstField>
      <CommandList commands={commands} at={at} onRun={run} />
      <ErrorAlert error={secrets.error} />
      {commands.length === 0 && (
        <Box color="text-body-secondary" textAlign="center" padding="m">
          {secrets.isDone ? "Nothing matches." : "Searching…"}
        </Box>
      )}
    </Modal>
  );
}

function scrollTo(item: HTMLElement | null): void {
  item?.scrollIntoView({ block: "nearest" });
}

interface CommandListProps {
  readonly commands: readonly Command[];
  readonly at: number;
  readonly onRun: (command: Command) => void;
}

function CommandList({ commands, at, onRun }: CommandListProps): ReactNode {
  return (
    <ul id="commands" role="listbox" aria-label="Results" hidden={commands.length === 0}>
      {commands.map((command, index) => (
        <li
          key={command.kind + command.label}
          id={`command-${index}`}
          role="option"
          aria-selected={index === at}
          ref={index === at ? scrollTo : null}
          onClick={() => {
            onRun(command);
          }}
        >
          <Icon name={icons[command.kind]} variant="subtle" />
          <span className="wrap grow">{command.label}</span>
          <Box variant="small">{command.kind}</Box>
        </li>
      ))}
    </ul>
  );
}
