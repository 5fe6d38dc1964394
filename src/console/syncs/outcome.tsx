// Follows a sync until its copy has arrived, or it says why not.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Modal from "@cloudscape-design/components/modal";
import { useQuery } from "@tanstack/react-query";
import { useId, type ReactNode } from "react";
import { nameState } from "../../features/syncs/shared/words.ts";
import { queryClient } from "../ui/calls.ts";
import { Loaded } from "../ui/states.tsx";
import { listSyncs, type Named, type Sync } from "./list.ts";

export function Outcome(props: Named & { readonly onClose: () => void }): ReactNode {
  const { prefix, name } = props;
  const query = useQuery({
    // A response from before the change would report an outcome too early.
    queryKey: ["ListSyncs", useId()],
    queryFn: async ({ signal }) => {
      const { items } = await listSyncs({ prefix, name }, signal);
      const sync = items.find((each) => each.prefix === prefix);
      if (sync === undefined) throw new Error(`${prefix} no longer has the sync ${name}.`);
      return sync;
    },
    refetchInterval: ({ state }) => (state.data?.state === "pending" ? 1000 : 15_000),
    gcTime: 0,
  });
  const close = (): void => {
    void queryClient.invalidateQueries({ queryKey: ["ListSecrets", "syncs"] });
    props.onClose();
  };
  const footer = (
    <Box float="right">
      <Button variant="primary" onClick={close}>
        {(query.data?.state ?? "pending") === "pending" ? "Close" : "Done"}
      </Button>
    </Box>
  );
  return (
    <Modal visible header={`Sync ${name} of ${prefix}`} footer={footer} onDismiss={close}>
      <div role="status" className="wrap">
        <Loaded query={query}>{(sync) => <Verdict sync={sync} />}</Loaded>
      </div>
    </Modal>
  );
}

const alerts: Readonly<Record<string, "success" | "error">> = {
  current: "success",
  failing: "error",
};

function Verdict({ sync }: { readonly sync: Sync }): ReactNode {
  const { state, destination, cause } = sync;
  return (
    <Alert type={alerts[state] ?? "info"} header={`The sync is ${nameState(sync)}`}>
      {state === "current" ? `The copy has arrived at ${destination}.` : cause}
      {state === "pending" && " It goes on if you close this dialog."}
    </Alert>
  );
}
