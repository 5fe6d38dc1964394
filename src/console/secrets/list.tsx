// The list of secrets: one folder at a time, or the results of a search below it.
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Icon from "@cloudscape-design/components/icon";
import Link from "@cloudscape-design/components/link";
import type { TableProps } from "@cloudscape-design/components/table";
import { lazy, useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import { nameProblem } from "../../base/import-plan.ts";
import type { RequestOf, ResponseOf } from "../api.ts";
import { usePaged, type Paged } from "../ui/calls.ts";
import { useCan, type Permission } from "../ui/can.ts";
import { Choice, TextInput } from "../ui/fields.tsx";
import { href, secretPath, withQuery } from "../ui/links.ts";
import { Page } from "../ui/page.tsx";
import { PagedTable } from "../ui/paged-table.tsx";
import { PermittedTabs, type Tab } from "../ui/permitted-tabs.tsx";
import { useParameter, useTypedParameter, wordFilters } from "../ui/search.ts";
import { Empty, RequestAccessLink } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { BulkActions } from "./bulk.tsx";
import { FirstSecrets } from "./first-secrets.tsx";
import { crumbsAbove, folderPath } from "./folders.ts";
import { Tags } from "./tags.tsx";

type Secret = ResponseOf<"ListSecrets">["secretList"][number];

/** A folder has no `secret`. */
interface Entry {
  readonly name: string;
  readonly secret?: Secret;
}

const maxResults = 50;

const views = {
  "": "Folders",
  name: "All, by name",
  "last-changed-date": "Recently changed",
  "created-date": "Recently created",
  "last-accessed-date": "Recently read",
};

const attributes = {
  "tag-key": "Tag key",
  "tag-value": "Tag value",
  "primary-region": "Primary region",
};

function secretEntries({ secretList }: { readonly secretList: readonly Secret[] }): Entry[] {
  return secretList.map((secret) => ({ name: secret.name ?? "", secret }));
}

type Filters = NonNullable<RequestOf<"ListSecrets">["filters"]>;

function useFilters(): { filters: Filters; isSearch: boolean; controls: ReactNode } {
  const words = useTypedParameter("q");
  const fields = [
    ["tag-key", useTypedParameter("tag-key")],
    ["tag-value", useTypedParameter("tag-value")],
    ["primary-region", useTypedParameter("primary-region")],
  ] as const;
  const filters = [
    ...wordFilters(words.settled),
    ...fields.flatMap(([key, { settled }]) => (settled === "" ? [] : [{ key, values: [settled] }])),
  ];
  const controls = (
    <>
      <div className="search">
        <TextInput
          type="search"
          ariaLabel="Search secrets"
          placeholder="Search names, descriptions and tags"
          value={words.typed}
          onChange={words.setTyped}
        />
      </div>
      {fields.map(([key, { typed, setTyped }]) => (
        <div key={key} className="filter">
          <TextInput
            ariaLabel={attributes[key]}
            placeholder={attributes[key]}
            value={typed}
            onChange={setTyped}
          />
        </div>
      ))}
    </>
  );
  return { filters, isSearch: filters.length > 0, controls };
}

function useEntries(folder: string, filters: Filters, view: string): Paged<Entry> {
  const isFlat = view !== "" || filters.length > 0;
  const byFolder = usePaged(
    "ListFolder",
    { prefix: folder, maxResults },
    (page): Entry[] => [...page.folders.map((name) => ({ name })), ...secretEntries(page)],
    { enabled: !isFlat },
  );
  // The index lists the secrets of a word in the order of creation, so that order is the quickest.
  const sortBy = view === "" ? "created-date" : view;
  const found = usePaged(
    "ListSecrets",
    {
      filters: [...filters, ...(folder === "" ? [] : [{ key: "name", values: [folder] }])],
      sortBy,
      sortOrder: sortBy === "name" ? "asc" : "desc",
      maxResults,
    },
    // A filter takes a leading `!` for a negation.
    (page) => secretEntries(page).filter(({ name }) => name.startsWith(folder)),
    { enabled: isFlat },
  );
  if (!isFlat) return byFolder;
  if (view !== "" || found.hasNext || found.page > 1) return found;
  return {
    ...found,
    items: found.items.toSorted((one, other) => (one.name < other.name ? -1 : 1)),
  };
}

function NameCell({
  entry,
  folder,
}: {
  readonly entry: Entry;
  readonly folder: string;
}): ReactNode {
  const { name, secret } = entry;
  return (
    <div className="row tight name">
      <Icon name={secret ? "key" : "folder"} variant={secret ? "subtle" : "link"} />
      <div className="wrap grow">
        <Link variant="secondary" href={href(secret ? secretPath(name) : folderPath(name))}>
          {name.startsWith(folder) && name !== folder ? name.slice(folder.length) : name}
        </Link>
        <Box variant="small" display="block">
          {secret?.description}
        </Box>
      </div>
    </div>
  );
}

function rotationOf({ rotationEnabled, nextRotationDate }: Secret): ReactNode {
  if (rotationEnabled !== true) return "–";
  return nextRotationDate === undefined ? "On" : <Time at={nextRotationDate} />;
}

function columnsIn(folder: string): TableProps.ColumnDefinition<Entry>[] {
  const column = (header: string, cell: (secret: Secret) => ReactNode) => ({
    header,
    minWidth: 125,
    ...(header !== "Tags" && { width: 135 }),
    cell: ({ secret }: Entry) => secret && cell(secret),
  });
  return [
    {
      header: "Name",
      width: "32%",
      minWidth: 220,
      isRowHeader: true,
      cell: (entry) => <NameCell entry={entry} folder={folder} />,
    },
    column("Tags", ({ tags }) => <Tags tags={tags} />),
    column("Rotates", rotationOf),
    column("Changed", ({ lastChangedDate }) => <Time at={lastChangedDate} />),
    column("Last read", ({ lastAccessedDate }) => <Time at={lastAccessedDate} format="day" />),
  ];
}

const Activity = lazy(async () => ({ default: (await import("../activity/tab.tsx")).ActivityTab }));

const Access = lazy(async () => ({
  default: (await import("../grants/folder-access.tsx")).FolderAccess,
}));

// prettier-ignore
function tabsOf(folder: string): readonly Tab[] {
  return [
    { id: "secrets", label: "Secrets", needs: "ListSecrets", content: <EntryTable folder={folder} /> },
    { id: "activity", label: "Activity", needs: "ListSecretVersionIds", content: <Activity folder={folder} /> },
    { id: "access", label: "Access", needs: "ListGrants", content: <Access folder={folder} /> },
  ];
}

/** At the top level: anywhere. In a folder: with a name that no policy is likely to single out. */
function useMayCreateIn(folder: string): Permission {
  const name = `${folder}new-secret`;
  return useCan("CreateSecret", folder === "" || nameProblem(name) ? undefined : name);
}

function NoSecrets({ folder }: { readonly folder: string }): ReactNode {
  if (useMayCreateIn(folder) !== true) {
    return (
      <Empty title="No secrets here" action={<RequestAccessLink prefix={folder} />}>
        If you expected some, ask an administrator for access.
      </Empty>
    );
  }
  if (folder === "") return <FirstSecrets />;
  return <Empty title="No secrets here">Create one, or import a .env file.</Empty>;
}

export function SecretList(): ReactNode {
  const [folder] = useParameter("folder");
  const mayList = useCan("ListSecrets");
  const mayCreate = useMayCreateIn(folder);
  const to = (path: string): string => href(withQuery(path, { folder }));
  const crumbs = crumbsAbove(folder);
  const create = mayCreate && (
    <Button variant="primary" href={to("/secrets/create")}>
      Create secret
    </Button>
  );
  const actions = (
    <>
      {mayList && <Button href={to("/secrets/deleted")}>Deleted</Button>}
      {mayList && folder !== "" && <Button href={to("/compare")}>Compare</Button>}
      {mayCreate && <Button href={to("/secrets/import")}>Import</Button>}
      {create}
    </>
  );
  return (
    <Page
      title={folder || "Secrets"}
      parents={crumbs.slice(0, -1)}
      crumb={crumbs.at(-1)?.text ?? ""}
      actions={actions}
    >
      {mayList === false ? <OpenByName /> : <PermittedTabs key={folder} tabs={tabsOf(folder)} />}
    </Page>
  );
}

function EntryTable({ folder }: { readonly folder: string }): ReactNode {
  const [view, setView] = useParameter("view");
  const { filters, isSearch, controls } = useFilters();
  const paged = useEntries(folder, filters, view);
  const [chosen, setChosen] = useState<readonly Entry[]>([]);
  // Only what is on screen can be selected, so that nothing out of sight is changed.
  const selected = paged.items.filter(({ name }) => chosen.some((each) => each.name === name));
  const isReader = [useCan("TagResource"), useCan("DeleteSecret")].every((may) => may === false);
  return (
    <PagedTable
      label="secrets"
      paged={paged}
      trackBy={({ name, secret }) => (secret ? name : `folder ${name}`)}
      columnDefinitions={columnsIn(folder)}
      wrapLines
      {...(!isReader && { selectionType: "multi" })}
      selectedItems={selected}
      isItemDisabled={({ secret }) => secret === undefined}
      onSelectionChange={({ detail }) => {
        setChosen(detail.selectedItems);
      }}
      filter={
        // In place of the filters, so that the rows do not move when one is selected.
        selected.length > 0 ? (
          <BulkActions
            names={selected.map(({ name }) => name)}
            onDone={() => {
              setChosen([]);
            }}
          />
        ) : (
          <div className="row">
            {controls}
            <Choice<string> ariaLabel="View" options={views} value={view} onChange={setView} />
          </div>
        )
      }
      empty={
        isSearch ? (
          <Empty title="No matches">A search matches the beginnings of words.</Empty>
        ) : (
          <NoSecrets folder={folder} />
        )
      }
    />
  );
}

/** For a user who may use some secrets, but not list them. */
function OpenByName(): ReactNode {
  const navigate = useNavigate();
  const [name, setName] = useState("");
  const form = (
    <form
      className="row"
      onSubmit={(event) => {
        event.preventDefault();
        void navigate(secretPath(name.trim()));
      }}
    >
      <TextInput
        ariaLabel="Name of a secret"
        placeholder="shop/dev/db"
        value={name}
        onChange={setName}
      />
      <Button disabled={name.trim() === ""}>Open</Button>
    </form>
  );
  return (
    <Empty title="You may not list secrets" action={form}>
      Ask an administrator for access to a folder. If you may use a secret, open it by its name.{" "}
      <RequestAccessLink />
    </Empty>
  );
}
