// Applications: the environments of one, and how to create one.
import Icon from "@cloudscape-design/components/icon";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { lazy, Suspense, type ReactNode } from "react";
import { useNavigate } from "react-router";
import { usualEnvironments } from "../../contract/environment/stages.ts";
import { folderPath } from "../ui/folders.ts";
import { withQuery } from "../ui/links.ts";
import { PageLink } from "../ui/text.tsx";
import { Empty } from "../ui/states.tsx";
import { insideOf, lastPart, maxColumns, type Inside } from "./inside.ts";
import { folderProblem, NameButton } from "./name-button.tsx";
import { commandLine } from "../../contract/commands/remedy.ts";

const RequestButton = lazy(async () => ({
  default: (await import("../grants/request-button.tsx")).RequestButton,
}));

/** Watch does not refresh it, because a page has one for each row. */
export function useInside(
  folder: string,
  { enabled = true, limit = 100 } = {},
): UseQueryResult<Inside> {
  const queryFn = (): Promise<Inside> => insideOf(folder, limit);
  return useQuery({ queryKey: ["inside", folder, limit], queryFn, enabled });
}

export function Environments({ folder }: { readonly folder: string }): ReactNode {
  const { folders = [], locked = [] } = useInside(folder, { limit: maxColumns + 1 }).data ?? {};
  const above = useInside(folder.replace(/[^/]*\/$/, "")).data;
  return (
    <div className="row spaced">
      {folders.slice(0, maxColumns).map((each) =>
        locked.includes(each) ? (
          <span key={each}>
            <Icon name="lock-private" ariaLabel="Locked" /> {lastPart(each)}{" "}
            <Suspense>
              <RequestButton prefix={each} />
            </Suspense>
          </span>
        ) : (
          <PageLink key={each} to={folderPath(each)}>
            {lastPart(each)}
          </PageLink>
        ),
      )}
      {folders.length > maxColumns && "and more"}
      <Suspense>{above?.locked.includes(folder) && <RequestButton prefix={folder} />}</Suspense>
    </div>
  );
}

export function CreateApplication({
  variant = "normal",
}: {
  readonly variant?: "primary" | "normal";
}): ReactNode {
  const navigate = useNavigate();
  const environments = usualEnvironments.join();
  return (
    <NameButton
      label="Create application"
      variant={variant}
      description={`It starts with ${usualEnvironments.join(", ")}. Next, you import a .env file or add variables.`}
      problemOf={folderProblem}
      onName={(name) => void navigate(withQuery(folderPath(`${name}/`), { environments }))}
    />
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
