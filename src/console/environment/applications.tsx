// Applications: the environments of one, and how to create one.
import { RequestButton } from "../grants/lazy-request-button.tsx";
import Button from "@cloudscape-design/components/button";
import Icon from "@cloudscape-design/components/icon";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { lazy, Suspense, useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import { isUsualEnvironment } from "../../features/environments/shared/stages.ts";
import { folderPath } from "../ui/folders.ts";
import { withQuery } from "../ui/links.ts";
import { PageLink } from "../ui/text.tsx";
import { Empty } from "../ui/states.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { insideOf, lastPart, maxColumns, type Inside } from "../folders/inside.ts";
import { environmentsIn } from "../folders/environments.ts";
import { useSyncs } from "../syncs/list.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

const ApplicationDialog = lazy(async () => ({
  default: (await import("./definition-dialogs.tsx")).ApplicationDialog,
}));

/** Watch does not refresh it, because a page has one for each row. */
export function useInside(folder: string, { enabled = true } = {}): UseQueryResult<Inside> {
  const queryFn = (): Promise<Inside> => insideOf(folder);
  return useQuery({ queryKey: ["inside", folder], queryFn, enabled });
}

export function Environments({ folder }: { readonly folder: string }): ReactNode {
  const queryFn = async (): Promise<Inside> => {
    const inside = await insideOf(folder, maxColumns + 1);
    if (inside.folders.map(lastPart).every(isUsualEnvironment)) return inside;
    return { ...inside, folders: (await environmentsIn(folder, inside)).main };
  };
  const { folders = [], locked = [] } =
    useQuery({ queryKey: ["environments", folder], queryFn }).data ?? {};
  const parent = folder.replace(/[^/]*\/$/, "");
  const above = useInside(parent).data;
  // The rows of a page have the same parent, so they share one listing.
  const defined = useWholeList("ListEnvironments", { request: { prefix: parent } }).data?.items;
  const isProtected = (prefix: string): boolean =>
    defined?.find((each) => each.prefix === prefix)?.isProtected === true;
  const { syncs } = useSyncs(parent, defined?.map((definition) => ({ definition })) ?? []);
  const isFailing = (prefix: string): boolean =>
    syncs?.items.some((each) => each.prefix === prefix && each.state === "failing") === true;
  return (
    <div className="row spaced">
      {folders.slice(0, maxColumns).map((each) =>
        locked.includes(each) ? (
          <span key={each}>
            <Icon name="lock-private" ariaLabel="Locked" /> {lastPart(each)}{" "}
            <RequestButton prefix={each} />
          </span>
        ) : (
          <span key={each}>
            <PageLink to={folderPath(each)}>{lastPart(each)}</PageLink>
            {isProtected(each) && (
              <span title="Protected">
                {" "}
                <Icon name="security" ariaLabel="Protected" />
              </span>
            )}
            {isFailing(each) && (
              <span title="A sync is failing">
                {" "}
                <Icon name="status-negative" variant="error" ariaLabel="A sync is failing" />
              </span>
            )}
          </span>
        ),
      )}
      {folders.length > maxColumns && "and more"}
      <Suspense>{above?.locked.includes(folder) && <RequestButton prefix={folder} />}</Suspense>
    </div>
  );
}

export function CreateApplication(props: {
  readonly variant?: "primary" | "normal";
  /** For an empty folder that is on screen. Otherwise the user names one, which is then opened. */
  readonly here?: { readonly name: string; readonly onCreated: (folders: string[]) => void };
}): ReactNode {
  const { variant = "normal", here } = props;
  const navigate = useNavigate();
  const [isOpen, setOpen] = useState(false);
  const onCreated = (folder: string, plain: readonly string[]): void => {
    if (here) here.onCreated(plain.map((name) => `${folder}${name}/`));
    else void navigate(withQuery(folderPath(folder), { environments: plain.join() }));
  };
  return (
    <>
      <Button
        variant={variant}
        onClick={() => {
          setOpen(true);
        }}
      >
        Create application
      </Button>
      <Suspense>
        {isOpen && (
          <ApplicationDialog
            name={here?.name}
            onCreated={onCreated}
            onClose={() => {
              setOpen(false);
            }}
          />
        )}
      </Suspense>
    </>
  );
}

/** What a region without secrets opens on. */
export function FirstApplication(): ReactNode {
  return (
    <Empty title="Create your first application" action={<CreateApplication variant="primary" />}>
      Then import its .env file. For AWS Secrets Manager, Vault or Kubernetes, run{" "}
      <code>{commandLine("import", { help: true })}</code>.
    </Empty>
  );
}
