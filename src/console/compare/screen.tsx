// Compare: any folders side by side, or this region beside the others.
import type { ReactNode } from "react";
import { Navigate, useSearchParams } from "react-router";
import { maxColumns } from "../environment/inside.ts";
import { Grid } from "../environment/grid.tsx";
import { folderPath } from "../secrets/folders.ts";
import { useCan } from "../ui/can.ts";
import { Page, PermittedPage } from "../ui/page.tsx";
import { Regions } from "./regions.tsx";

export function Screen(): ReactNode {
  const [parameters] = useSearchParams();
  const mayList = useCan("ListSecrets");
  const isByRegion = parameters.get("by") === "regions";
  const given = parameters.getAll("prefix").map((each) => each.trim().replace(/\/*$/, "/"));
  const prefixes = [...new Set(given)].filter((each) => each !== "/").slice(0, maxColumns);
  if (!isByRegion && prefixes.length === 0) {
    return <Navigate replace to={folderPath(parameters.get("folder") ?? "")} />;
  }
  return (
    <PermittedPage title="Compare" if={mayList} to="list secrets">
      <Page title={isByRegion ? "Compare regions" : "Compare"}>
        {isByRegion ? <Regions /> : <Grid key={prefixes.join()} prefixes={prefixes} list={null} />}
      </Page>
    </PermittedPage>
  );
}
