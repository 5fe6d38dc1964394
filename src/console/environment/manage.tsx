// The grid's controls for environments: a menu and the previews in a column's head, and adding one.
import { useMayCreate } from "../ui/folders.ts";
import { requiresReview } from "../../contract/errors/required-review.ts";
import Button from "@cloudscape-design/components/button";
import ButtonDropdown from "@cloudscape-design/components/button-dropdown";
import { lazy, Suspense, useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import { definitionName } from "../../contract/environment-definition.ts";
import { ColumnSyncs } from "../syncs/column.tsx";
import type { PageSyncs } from "../syncs/list.ts";
import { useCan } from "../ui/can.ts";
import { folderOf } from "../ui/folders.ts";
import { withQuery } from "../ui/links.ts";
import { retiring } from "../ui/retiring.ts";
import { useMayCreateWebhook } from "../webhooks/names.ts";
import { CreateApplication } from "./applications.tsx";
import type { Environments } from "../folders/environments.ts";
import { lastPart, maxColumns } from "../folders/inside.ts";
import "./manage.css";
import { folderProblem, NameButton } from "./name-button.tsx";
import type { Side } from "./sheet.ts";

const DefineDialog = lazy(async () => ({
  default: (await import("./definition-dialogs.tsx")).DefineDialog,
}));
const DeleteDialog = lazy(async () => ({
  default: (await import("./definition-dialogs.tsx")).DeleteDialog,
}));
const ReviewSwitch = lazy(async () => ({
  default: (await import("./review-switch.tsx")).ReviewSwitch,
}));
const ProtectionDialog = lazy(async () => ({
  default: (await import("./protection-dialog.tsx")).ProtectionDialog,
}));
const ServiceTokensDialog = lazy(async () => ({
  default: (await import("../service-tokens/dialog.tsx")).ServiceTokensDialog,
}));
const WebhooksDialog = lazy(async () => ({
  default: (await import("../webhooks/dialog.tsx")).WebhooksDialog,
}));
const UseDialog = lazy(async () => ({ default: (await import("./use.tsx")).UseDialog }));

/** These dialogs need only the environment's folder. The keys are the IDs of the menu's items. */
const folderDialogs: Readonly<Record<string, typeof UseDialog>> = {
  use: UseDialog,
  tokens: ServiceTokensDialog,
  webhooks: WebhooksDialog,
};

export interface Managed extends Environments {
  readonly folder: string | undefined;
  /** Sets the folders that are columns besides `main`. */
  readonly onColumns: (prefixes: readonly string[]) => void;
}

interface Props {
  readonly managed: Managed;
  readonly sides: readonly Side[];
}

const unsaved = "Save or discard its changes first.";

/** Undefined if the grid shows one environment, or compares any folders. */
function applicationOf({ folder, main }: Managed): string | undefined {
  return main.includes(folder ?? "") ? undefined : folder;
}

function listedBelow({ optional }: Managed, base: string): string[] {
  const { compare } = new Intl.Collator("en", { numeric: true });
  return Object.keys(optional)
    .filter((each) => optional[each] === base)
    .sort(compare);
}

function toggle({ managed, sides }: Props, folder: string): void {
  const others = sides.map(({ prefix }) => prefix).filter((each) => each !== folder);
  managed.onColumns(others.length < sides.length ? others : [...others, folder]);
}

export function ApplicationActions({ managed, sides }: Props): ReactNode {
  const { folder = "", main, onColumns } = managed;
  const [isOpen, setOpen] = useState(false);
  const mayAdd = useMayCreate(`${folder}new/NEW_VARIABLE`) === true;
  const mayTag = useCan("TagResource", definitionName(`${folder}new/`));
  if (applicationOf(managed) === undefined) {
    const name = lastPart(folder);
    const isEmpty = sides.every(
      ({ definition, secrets, edits }) =>
        !definition && edits.size === 0 && secrets.every(({ isDeleted }) => isDeleted),
    );
    return (
      mayAdd &&
      isEmpty &&
      folder === `${name}/` && <CreateApplication here={{ name, onCreated: onColumns }} />
    );
  }
  const add =
    mayTag !== false && sides.length > 0 ? (
      <Button
        onClick={() => {
          setOpen(true);
        }}
      >
        Add environment
      </Button>
    ) : (
      sides.length < maxColumns && (
        <NameButton
          label="Add environment"
          description="It exists once it has a variable."
          problemOf={folderProblem}
          onName={(name) => {
            onColumns([...sides.map(({ prefix }) => prefix), `${folder}${name}/`]);
          }}
        />
      )
    );
  return (
    <>
      <Chooser {...{ managed, sides }} base="" />
      {mayAdd && add}
      <ApplicationMenu folder={folder} />
      <Suspense>
        {isOpen && (
          <DefineDialog
            target={folder}
            offered={main}
            onClose={() => {
              setOpen(false);
            }}
          />
        )}
      </Suspense>
    </>
  );
}

function ApplicationMenu({ folder }: { readonly folder: string }): ReactNode {
  return (
    useCan("PlanRetirement", undefined, { folder }) === true && (
      <ButtonDropdown
        variant="icon"
        expandToViewport
        ariaLabel={`Manage ${folder}`}
        items={[{ id: "retire", text: "Retire application" }]}
        onItemClick={() => {
          retiring.set(folder);
        }}
      />
    )
  );
}

/** The previews of `base`, or for "" the other environments that are columns only when chosen. */
function Chooser(props: Props & { readonly base: string }): ReactNode {
  const { managed, sides, base } = props;
  const items = listedBelow(managed, base).map((id) => {
    const side = sides.find(({ prefix }) => prefix === id);
    return {
      id,
      itemType: "checkbox" as const,
      text: id.slice(managed.folder?.length, -1),
      checked: side !== undefined,
      disabled: side ? side.edits.size > 0 : sides.length >= managed.main.length + maxColumns,
      disabledReason: side ? unsaved : "Hide another column first.",
    };
  });
  if (items.length === 0) return null;
  const label = `${items.length} ${base ? "preview" : "more environment"}${items.length > 1 ? "s" : ""}`;
  return (
    <ButtonDropdown
      expandToViewport
      ariaLabel={base ? `${label} of ${base}` : label}
      items={items}
      onItemClick={({ detail }) => {
        toggle(props, detail.id);
      }}
    >
      {label}
    </ButtonDropdown>
  );
}

type HeadProps = Props & PageSyncs & { readonly side: Side };

/** The focused menu goes with its column. The timer lets it take the focus back first. */
function hide(props: HeadProps): void {
  toggle(props, props.side.prefix);
  setTimeout(() => document.querySelector<HTMLElement>(".grid")?.focus());
}

export function ColumnHead(props: HeadProps & { readonly heading: ReactNode }): ReactNode {
  const { managed, side, heading, syncs } = props;
  const { prefix, definition, may } = side;
  // A dialog keeps the state that it opened on, so that the server notices a colleague's change.
  const [open, setOpen] = useState<{ readonly id: string; readonly side: Side }>();
  const onOpen = (id: string): void => {
    setOpen({ id, side });
  };
  const onClose = (): void => {
    setOpen(undefined);
  };
  const onDeleted = (): void => {
    if (applicationOf(managed) !== undefined) hide(props);
  };
  const shared = { offered: managed.main, onClose };
  const base = managed.optional[prefix];
  const FolderDialog = open && folderDialogs[open.id];
  return (
    <>
      <div className="column-head">
        <div>{heading}</div>
        {definition && <Menu {...props} onOpen={onOpen} />}
      </div>
      {base && <div className="note">Preview of {lastPart(base)}</div>}
      {!definition && may.write && may.tag && (
        <button
          type="button"
          className="action column-offer"
          aria-label={`Define environment ${prefix}`}
          onClick={() => {
            onOpen("define");
          }}
        >
          Define environment
        </button>
      )}
      <ColumnSyncs {...{ prefix, syncs, onClose }} isCreating={open?.id === "sync"} />
      <Chooser {...props} base={prefix} />
      <Suspense>
        {FolderDialog && <FolderDialog prefix={prefix} onClose={onClose} />}
        {open?.id === "define" && <DefineDialog {...shared} target={open.side} />}
        {open?.id === "review" && <ReviewSwitch column={open.side} onClose={onClose} />}
        {open?.id === "protect" && <ProtectionDialog column={open.side} onClose={onClose} />}
        {open?.id === "preview" && (
          <DefineDialog {...shared} target={managed.folder ?? ""} base={prefix} />
        )}
        {open?.id === "delete" && <DeleteDialog column={open.side} {...{ onClose, onDeleted }} />}
      </Suspense>
    </>
  );
}

function listSafeguards(side: HeadProps["side"]) {
  const isReviewed = requiresReview(side);
  const whileReviewed = { disabled: isReviewed, disabledReason: "It requires a review." };
  return [
    { id: "protect", text: side.isProtected ? "Stop protecting" : "Protect", ...whileReviewed },
    { id: "review", text: isReviewed ? "Stop requiring review" : "Require review" },
  ];
}

function Menu(props: HeadProps & { readonly onOpen: (id: string) => void }): ReactNode {
  const { managed, side, syncs, mayListSyncs, onOpen } = props;
  const { prefix, may, edits, primaryRegion } = side;
  const isOptional = prefix in managed.optional;
  // A developer may have the right to write only where the other previews are.
  const [sibling = prefix] = listedBelow(managed, prefix);
  const mayAdd = useCan("CreateSecret", definitionName(`${folderOf(sibling.slice(0, -1))}pr-0/`));
  const mayProtect = useCan("SetEnvironmentProtection", undefined, { name: prefix });
  // An owner whom a Deny keeps from creating a token must still be able to revoke one.
  const hasTokens = useCan("RevokeServiceToken", undefined, { prefix });
  const hasWebhooks = useMayCreateWebhook(prefix);
  const maySync = useCan("CreateSync", undefined, { prefix });
  const hasAudit = useCan("SearchAudit", undefined, { folder: prefix });
  const mayRetire = useCan("PlanRetirement", undefined, { folder: prefix });
  const navigate = useNavigate();
  const isBase = applicationOf(managed) !== undefined && !isOptional;
  const ifSaved = { disabled: edits.size > 0, disabledReason: unsaved };
  const items = [
    { id: "use", text: "Use this environment" },
    hasTokens && { id: "tokens", text: "Service tokens" },
    hasWebhooks && { id: "webhooks", text: "Webhooks" },
    maySync &&
      mayListSyncs && {
        id: "sync",
        text: "Create a sync",
        disabled: syncs === undefined,
        disabledReason: "The syncs have not been loaded.",
      },
    hasAudit && { id: "audit", text: "Who read it" },
    may.write && { id: "define", text: "Includes and offline use" },
    ...(mayProtect && primaryRegion === undefined ? listSafeguards(side) : [mayProtect && false]),
    isBase && may.read && mayAdd && { id: "preview", text: "Add a preview" },
    isOptional && { id: "hide", text: "Hide this column", ...ifSaved },
    may.delete && { id: "delete", text: "Delete environment", ...ifSaved },
    mayRetire && { id: "retire", text: "Retire, with all access", ...ifSaved },
  ];
  // An item that came late would move the others while the user aims at one.
  const isKnown = !items.includes(undefined);
  return (
    <ButtonDropdown
      variant="inline-icon"
      expandToViewport
      ariaLabel={`Manage ${prefix}`}
      items={(isKnown ? items : items.slice(0, 1)).filter((item) => typeof item === "object")}
      onItemClick={({ detail }) => {
        if (detail.id === "hide") hide(props);
        else if (detail.id === "retire") retiring.set(prefix);
        else if (detail.id === "audit") {
          void navigate(withQuery("/audit", { category: "reads", folder: prefix }));
        } else onOpen(detail.id);
      }}
    />
  );
}
