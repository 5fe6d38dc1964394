// Tabs whose selection is in the URL. A tab is offered only to users who may load it.
import Tabs from "@cloudscape-design/components/tabs";
import { Suspense, type ReactNode } from "react";
import { useSearchParams } from "react-router";
import type { Operation } from "../api.ts";
import { useCanEach } from "./can.ts";
import { Empty, Loading } from "./states.tsx";
import { hasUnsaved } from "./unsaved.tsx";

export interface Tab {
  readonly id: string;
  readonly label: string;
  readonly needs: Operation;
  readonly content: ReactNode;
  /** The user may load it, but would find nothing to see or do. */
  readonly isHidden?: boolean;
  /** It is in a second row, under the tab "Advanced". */
  readonly isAdvanced?: boolean;
}

interface Props {
  readonly tabs: readonly Tab[];
  /** The tab for a URL that names none. Default: the first. */
  readonly initial?: string | undefined;
}

export function PermittedTabs({ tabs, initial = tabs[0]?.id }: Props): ReactNode {
  const [parameters, setParameters] = useSearchParams();
  const can = useCanEach(tabs.map(({ needs }) => needs));
  if (tabs.some(({ needs }) => can(needs) === undefined)) return <Loading />;
  const wanted = parameters.get("tab") ?? initial;
  // Unsaved edits stay on screen when the permission ends.
  const permitted = tabs.filter(
    ({ id, needs, isHidden }) =>
      (can(needs) === true && !isHidden) || (id === wanted && hasUnsaved()),
  );
  const active = permitted.find(({ id }) => id === wanted) ?? permitted[0];
  if (active === undefined) {
    return (
      <Empty title="Nothing to show">There is nothing on this page that you may see or do.</Empty>
    );
  }
  const advanced = permitted.filter(({ isAdvanced }) => isAdvanced);
  const [first] = advanced;
  const row = (shown: readonly Tab[]): ReactNode => (
    <Tabs
      tabs={shown.map((tab) => ({
        ...tab,
        content: <Suspense fallback={<Loading />}>{tab.content}</Suspense>,
      }))}
      activeTabId={shown.includes(active) ? active.id : "advanced"}
      onChange={({ detail }) => {
        const folder = parameters.get("folder");
        const tab = detail.activeTabId === "advanced" && first ? first.id : detail.activeTabId;
        setParameters({ ...(folder !== null && { folder }), tab });
      }}
    />
  );
  return row([
    ...permitted.filter(({ isAdvanced }) => !isAdvanced),
    ...(first ? [{ ...first, id: "advanced", label: "Advanced", content: row(advanced) }] : []),
  ]);
}
