// Says when the region cannot serve: this node is sealed or unreachable, or there is no leader.
import type { FlashbarProps } from "@cloudscape-design/components/flashbar";
import { useEffect, useRef } from "react";
import { queryClient, useCall } from "../ui/calls.ts";
import { errorTitle } from "../ui/states.tsx";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const pollMs = 5000;

function useTrouble(): { header: string; content: string } | undefined {
  const { data: status, error } = useCall("Status", {}, { refetchMs: pollMs });
  if (error !== null) {
    return {
      header: errorTitle(error) ?? "The region's status is unavailable",
      content: error.message,
    };
  }
  if (status === undefined) return undefined;
  const { nodeId = "", region = "" } = status;
  if (status.locked === true) {
    return {
      header: `Node ${nodeId} is sealed`,
      content: `It cannot read or change secrets. Run ${quotedCommand("unseal")} on its host.`,
    };
  }
  if (status.leader === undefined) {
    return {
      header: `${region} has no leader`,
      content: "Reads and changes fail until a majority of its nodes can reach each other.",
    };
  }
  if (status.unconfirmed === true) {
    return {
      header: `${region} has had no contact with its standby since it was down`,
      content: "If the standby has taken over, values and permissions here are out of date.",
    };
  }
  return (
    status.hold && {
      header: `${region} is on hold after a recovery`,
      content: `Review what it will do, and lift the hold, with ${quotedCommand("cluster resume")}.`,
    }
  );
}

/** When the trouble ends, everything on screen is refetched. */
export function useRegionBanner(): readonly FlashbarProps.MessageDefinition[] {
  const trouble = useTrouble();
  const isTroubled = trouble !== undefined;
  const wasTroubled = useRef(false);
  useEffect(() => {
    if (wasTroubled.current && !isTroubled) void queryClient.invalidateQueries();
    wasTroubled.current = isTroubled;
  }, [isTroubled]);
  return isTroubled ? [{ ...trouble, id: "region", type: "warning", ariaRole: "alert" }] : [];
}
