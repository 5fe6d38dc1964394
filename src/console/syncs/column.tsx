// The syncs in a column's heading, with the dialogs that create and manage them.
import { lazy, Suspense, useState, type ReactNode } from "react";
import type { Sync, Syncs } from "./list.ts";
import { ColumnSync } from "./state.tsx";

const CreateSyncDialog = lazy(async () => ({
  default: (await import("./create.tsx")).CreateSyncDialog,
}));
const SyncDialog = lazy(async () => ({ default: (await import("./dialog.tsx")).SyncDialog }));

interface Props {
  readonly prefix: string;
  /** These are the syncs of all columns. */
  readonly syncs: Syncs | undefined;
  /** The column's menu opens the dialog that creates a sync, and `onClose` closes it. */
  readonly isCreating: boolean;
  readonly onClose: () => void;
}

export function ColumnSyncs({ prefix, syncs: all, isCreating, onClose }: Props): ReactNode {
  const syncs = all?.items.filter((sync) => sync.prefix === prefix) ?? [];
  // The dialog outlasts a deleted sync, to list the copies that it leaves.
  const [opened, setOpened] = useState<Sync>();
  return (
    <>
      {syncs.map((sync) => (
        <ColumnSync
          key={sync.name}
          sync={sync}
          onOpen={() => {
            setOpened(sync);
          }}
        />
      ))}
      <Suspense>
        {isCreating && <CreateSyncDialog {...{ prefix, onClose }} allowed={all?.allowed ?? []} />}
        {opened && (
          <SyncDialog
            sync={syncs.find(({ name }) => name === opened.name) ?? opened}
            onClose={() => {
              setOpened(undefined);
            }}
          />
        )}
      </Suspense>
    </>
  );
}
