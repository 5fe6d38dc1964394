// A folder's page: its variables, its secrets, its activity and who has access.
import { useActiveElsewhere } from "../ui/standby.ts";
import Button from "@cloudscape-design/components/button";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { lazy, Suspense, useState, type ReactNode } from "react";
import { useNavigate, useSearchParams } from "react-router";
import { CreateApplication } from "../environment/applications.tsx";
import type { GridProps } from "../environment/grid.tsx";
import { maxColumns } from "../folders/inside.ts";
import { folderProblem } from "../environment/name-button.tsx";
import { useWarnings } from "../grants/warnings.tsx";
import { useCan } from "../ui/can.ts";
import { TextInput } from "../ui/fields.tsx";
import { href, secretPath, withQuery } from "../ui/links.ts";
import { Page } from "../ui/page.tsx";
import { PermittedTabs, type Tab } from "../ui/permitted-tabs.tsx";
import { Empty, Loaded, RequestAccessLink } from "../ui/states.tsx";
import { hasUnsaved } from "../ui/unsaved.tsx";
import { useIsUseful } from "../ui/useful.ts";
import { crumbsAbove, useMayCreate, useMayCreateIn } from "../ui/folders.ts";

const Activity = lazy(async () => ({ default: (await import("../activity/tab.tsx")).ActivityTab }));
const GrantButton = lazy(async () => ({
  default: (await import("../grants/grant-button.tsx")).GrantButton,
}));
const Access = lazy(async () => ({
  default: (await import("../grants/folder-access.tsx")).FolderAccess,
}));

const parts = {
  list: async () => (await import("./list.tsx")).EntryTable,
  grid: async () => (await import("../environment/grid.tsx")).Grid,
};

/** Not with `lazy`, because React shows a fallback for 300 ms at least. */
function usePart<Name extends keyof typeof parts>(
  name: Name,
): UseQueryResult<Awaited<ReturnType<(typeof parts)[Name]>>> {
  return useQuery({ queryKey: ["part", name], queryFn: parts[name] as never, staleTime: "static" });
}

function EntryTable(props: { readonly folder: string }): ReactNode {
  return <Loaded query={usePart("list")}>{(Part) => <Part {...props} />}</Loaded>;
}

function Grid(props: GridProps): ReactNode {
  return <Loaded query={usePart("grid")}>{(Part) => <Part {...props} />}</Loaded>;
}

const listParameters = ["q", "view", "tag-key", "tag-value", "primary-region"];

// prettier-ignore
function tabsOf(folder: string, environments: readonly string[]): readonly Tab[] {
  const list = <EntryTable folder={folder} />;
  const grid = <Grid folder={folder} prefixes={environments.map((name) => `${folder}${name}/`)} list={list} />;
  return [
    ...(folder.endsWith("/") ? [{ id: "variables", label: "Variables", needs: "ListSecrets", content: grid } as const] : []),
    { id: "secrets", label: folder === "" ? "Applications" : "Secrets", needs: "ListSecrets", content: list },
    { id: "activity", label: "Activity", needs: "ListSecretVersionIds", content: <Activity folder={folder} /> },
    { id: "access", label: "Access", needs: "ListGrants", content: <Access folder={folder} /> },
  ];
}

export function FolderPage(): ReactNode {
  const [parameters] = useSearchParams();
  const folder = parameters.get("folder") ?? "";
  return <Folder key={folder} folder={folder} parameters={parameters} />;
}

function Folder(props: {
  readonly folder: string;
  readonly parameters: URLSearchParams;
}): ReactNode {
  const { folder, parameters } = props;
  const mayList = useCan("ListSecrets");
  const mayCreate = useMayCreateIn(folder);
  const mayCreateAnywhere = useMayCreate("new-application/dev/NEW_VARIABLE");
  const active = useActiveElsewhere();
  // It loads while the permissions are checked.
  usePart(folder === "" || parameters.get("tab") === "secrets" ? "list" : "grid");
  const [alerts, onWarnings] = useWarnings();
  // It stays the list when the search is cleared.
  const [initial] = useState(
    listParameters.some((name) => parameters.has(name)) ? "secrets" : undefined,
  );
  const names = parameters.get("environments")?.split(",").slice(0, maxColumns) ?? [];
  const hasGrants = parameters.get("tab") === "access";
  const hasAccess = useIsUseful("ListGrants", { prefix: folder || "*" }, [
    ["PutGrant"],
    ["RequestAccess"],
  ]);
  const tabs = tabsOf(
    folder,
    names.filter((name) => folderProblem(name) === false),
  ).filter(({ id }) => id !== "access" || hasGrants || hasAccess);
  const to = (path: string): string => href(withQuery(path, { folder }));
  const crumbs = crumbsAbove(folder);
  const actions = (
    <>
      {mayList && <Button href={to("/secrets/deleted")}>Deleted</Button>}
      {folder.endsWith("/") && !hasGrants && (
        <Suspense>
          <GrantButton prefix={folder} onWarnings={onWarnings} />
        </Suspense>
      )}
      {mayCreate && <Button href={to("/secrets/create")}>Create secret</Button>}
      {folder === "" && mayCreateAnywhere && <CreateApplication />}
    </>
  );
  return (
    <Page
      title={folder || "Secrets"}
      description={active && `This region is a standby. Make changes in ${active}.`}
      parents={crumbs.slice(0, -1)}
      crumb={crumbs.at(-1)?.text ?? ""}
      actions={actions}
    >
      {alerts}
      {mayList === false && !hasUnsaved() ? (
        <OpenByName folder={folder} />
      ) : (
        <PermittedTabs tabs={tabs} initial={initial} />
      )}
    </Page>
  );
}

/** For a user who may use some secrets, but not list them. */
function OpenByName({ folder }: { readonly folder: string }): ReactNode {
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
      <RequestAccessLink prefix={folder} />
    </Empty>
  );
}
