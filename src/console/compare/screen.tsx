// Compare: prefixes side by side, or this region beside the others.
import SegmentedControl from "@cloudscape-design/components/segmented-control";
import type { ReactNode } from "react";
import { useSearchParams } from "react-router";
import { useCan } from "../ui/can.ts";
import { Page, PermittedPage } from "../ui/page.tsx";
import { useParameter } from "../ui/search.ts";
import { Prefixes } from "./prefixes.tsx";
import { Regions } from "./regions.tsx";

export function Screen(): ReactNode {
  return (
    <PermittedPage title="Compare" if={useCan("ListSecrets")} to="list secrets">
      <Compare />
    </PermittedPage>
  );
}

function Compare(): ReactNode {
  const [by] = useParameter("by");
  const [, setParameters] = useSearchParams();
  const isByRegion = by === "regions";
  const actions = (
    <SegmentedControl
      label="What to compare"
      selectedId={isByRegion ? "regions" : "prefixes"}
      options={[
        { id: "prefixes", text: "Prefixes" },
        { id: "regions", text: "Regions" },
      ]}
      onChange={({ detail }) => {
        setParameters({ by: detail.selectedId });
      }}
    />
  );
  return (
    <Page title="Compare" actions={actions}>
      {isByRegion ? <Regions /> : <Prefixes />}
    </Page>
  );
}
