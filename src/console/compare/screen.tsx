// Compare: any folders side by side, or this region beside the others.
import Alert from "@cloudscape-design/components/alert";
import type { ReactNode } from "react";
import { useSearchParams } from "react-router";
import { maxColumns } from "../folders/inside.ts";
import { Grid } from "../environment/grid.tsx";
import { Redirect } from "../ui/redirect.tsx";
import { folderPath } from "../ui/folders.ts";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { secretPath } from "../ui/links.ts";
import { Page, PermittedPage } from "../ui/page.tsx";
import { PageLink } from "../ui/text.tsx";
import { Regions } from "./regions.tsx";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export function Screen(): ReactNode {
  const [parameters] = useSearchParams();
  const mayList = useCan("ListSecrets");
  const isByRegion = parameters.get("by") === "regions";
  const given = parameters.getAll("prefix").map((each) => each.trim().replace(/\/*$/, "/"));
  const prefixes = [...new Set(given)].filter((each) => each !== "/").slice(0, maxColumns);
  if (!isByRegion && prefixes.length === 0) {
    return <Redirect to={folderPath(parameters.get("folder") ?? "")} />;
  }
  return (
    <PermittedPage title="Compare" if={mayList} to="list secrets">
      <Page title={isByRegion ? "Compare regions" : "Compare"}>
        {!isByRegion &&
          prefixes.map((each) => <SecretNotice key={each} name={each.slice(0, -1)} />)}
        {isByRegion ? <Regions /> : <Grid key={prefixes.join()} prefixes={prefixes} list={null} />}
      </Page>
    </PermittedPage>
  );
}

/** A prefix may also be the name of a secret, which is in no column. */
function SecretNotice({ name }: { readonly name: string }): ReactNode {
  const request = {
    filters: [{ key: "name", values: [name] }],
    sortBy: "name",
    sortOrder: "asc",
    maxResults: 1,
  };
  if (useCall("ListSecrets", request).data?.secretList[0]?.name !== name) return null;
  return (
    <Alert type="warning">
      The secret <PageLink to={secretPath(name)}>{name}</PageLink> is not shown, because a column is
      a folder. {quotedCommand("diff")} compares two secrets.
    </Alert>
  );
}
