// The list of secrets: one folder at a time, or the results of a search below it.
import Box from "@cloudscape-design/components/box";
import Icon from "@cloudscape-design/components/icon";
import Link from "@cloudscape-design/components/link";
import type { TableProps } from "@cloudscape-design/components/table";
import { lazy, Suspense, useState, type ReactNode } from "react";
import type { RequestOf, ResponseOf } from "../api.ts";
import { Environments, FirstApplication, useInside } from "../environment/applications.tsx";
import { usePaged, type Paged } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { Choice, TextInput } from "../ui/fields.tsx";
import { href, secretPath } from "../ui/links.ts";
import { PagedTable } from "../ui/paged-table.tsx";
import { useParameter, useTypedParameter, wordFilters } from "../ui/search.ts";
import { Empty, RequestAccessLink } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { folderPath, useMayCreateIn } from "../ui/folders.ts";
import { Tags } from "./tags.tsx";

type Secret = ResponseOf<"ListSecrets">["secretList"][number];

/** A folder has no `secret`. */
interface Entry {
  readonly name: string;
  readonly secret?: Secret;
}

const BulkActions = lazy(async () => ({ default: (await import("./bulk.tsx")).BulkActions }));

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
  const hasRegions = useCan("ListRegions") === true;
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
      {fields
        .filter(([key, { typed }]) => key !== "primary-region" || hasRegions || typed !== "")
        .map(([key, { typed, setTyped }]) => (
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
  const { folders = [] } = useInside(folder, { enabled: !isFlat }).data ?? {};
  if (!isFlat) {
    // Those that have no secret that the user sees, but a grant or a rule for them.
    const isWhole = byFolder.page === 1 && !byFolder.hasNext && !byFolder.isLoading;
    const more = folders.filter(
      (name) => isWhole && byFolder.items.every((each) => each.name !== name),
    );
    return { ...byFolder, items: [...more.map((name) => ({ name })), ...byFolder.items] };
  }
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

function columnsIn(
  folder: string,
  entries: readonly Entry[],
): TableProps.ColumnDefinition<Entry>[] {
  const hasSecrets = entries.some(({ secret }) => secret !== undefined);
  const column = (header: string, cell: (secret: Secret) => ReactNode) => ({
    header,
    minWidth: 125,
    width: 135,
    cell: ({ secret }: Entry) => secret && cell(secret),
  });
  return [
    {
      header: "Name",
      width: "32%",
      minWidth: 160,
      isRowHeader: true,
      cell: (entry) => <NameCell entry={entry} folder={folder} />,
    },
    {
      header: hasSecrets ? "Tags or environments" : "Environments",
      minWidth: 125,
      cell: ({ name, secret }) =>
        secret ? <Tags tags={secret.tags} /> : <Environments folder={name} />,
    },
    ...(hasSecrets
      ? [
          column("Rotates", rotationOf),
          column("Changed", ({ lastChangedDate }) => <Time at={lastChangedDate} />),
          column("Last read", ({ lastAccessedDate }) => (
            <Time at={lastAccessedDate} format="day" />
          )),
        ]
      : []),
  ];
}

function NoSecrets({ folder }: { readonly folder: string }): ReactNode {
  if (useMayCreateIn(folder) !== true) {
    return (
      <Empty title="No secrets here" action={<RequestAccessLink prefix={folder} />}>
        If you expected some, ask an administrator for access.
      </Empty>
    );
  }
  if (folder === "") return <FirstApplication />;
  return <Empty title="No secrets here">Create one, or add variables.</Empty>;
}

export function EntryTable({ folder }: { readonly folder: string }): ReactNode {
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
      columnDefinitions={columnsIn(folder, paged.items)}
      wrapLines
      {...(!isReader && paged.items.some(({ secret }) => secret) && { selectionType: "multi" })}
      selectedItems={selected}
      isItemDisabled={({ secret }) => secret === undefined}
      onSelectionChange={({ detail }) => {
        setChosen(detail.selectedItems);
      }}
      filter={
        // In place of the filters, so that the rows do not move when one is selected.
        selected.length > 0 ? (
          <Suspense>
            <BulkActions
              names={selected.map(({ name }) => name)}
              onDone={() => {
                setChosen([]);
              }}
            />
          </Suspense>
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
