// Where changes are made, if not in this region.
import { useCall } from "./calls.ts";
import { useCan } from "./can.ts";

/** Returns the active region, unless that is this one. The frame polls the status. */
export function useActiveElsewhere(): string | undefined {
  const { region, standby } = useCall("Status", {}).data ?? {};
  return standby?.activeRegion === region ? undefined : standby?.activeRegion;
}

/** Returns the secret's primary region, unless that is this one. */
export function usePrimaryElsewhere(secretId: string): string | undefined {
  const enabled = useCan("DescribeSecret", secretId) === true;
  const { arn, primaryRegion } = useCall("DescribeSecret", { secretId }, { enabled }).data ?? {};
  return primaryRegion === arn?.split(":")[3] ? undefined : primaryRegion;
}
