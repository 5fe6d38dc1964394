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
    ({ id, needs }) => can(needs) === true || (id === wanted && hasUnsaved()),
  );
  const active = permitted.find(({ id }) => id === wanted) ?? permitted[0];
  if (active === undefined) {
    return (
      <Empty title="Nothing to show">Your policies allow none of the listings on this page.</Empty>
    );
  }
  return (
    <Tabs
      tabs={permitted.map((tab) => ({
        ...tab,
        content: <Suspense fallback={<Loading />}>{tab.content}</Suspense>,
      }))}
      activeTabId={active.id}
      onChange={({ detail }) => {
        const folder = parameters.get("folder");
        setParameters({ ...(folder !== null && { folder }), tab: detail.activeTabId });
      }}
    />
  );
}
