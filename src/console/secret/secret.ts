// A secret's metadata, as the tabs of its page get it.
import type { UseQueryResult } from "@tanstack/react-query";
import { leaseService } from "../../contract/leases.ts";
import type { ResponseOf } from "../api.ts";
import { useCall, type CallOptions } from "../ui/calls.ts";
import { currentVersionIn } from "../values/reveal.ts";

type Described = ResponseOf<"DescribeSecret">;

/** A user who may not describe it knows only its name. */
export interface Secret extends Partial<Described> {
  readonly name: string;
  /** The region of this console. */
  readonly region: string;
  readonly currentVersionId: string | undefined;
  readonly isReplica: boolean;
  readonly isLeased: boolean;
  /** It is described, not deleted, not a replica, and not managed by a registered service. */
  readonly isConfigurable: boolean;
  /** It is configurable, and its value can be changed too. */
  readonly isWritable: boolean;
}

export interface SecretProps {
  readonly secret: Secret;
}

export function useSecret(
  name: string,
  options: CallOptions,
): { query: UseQueryResult<Described>; secret: Secret } {
  const query = useCall("DescribeSecret", { secretId: name }, options);
  const described = query.data;
  const {
    arn = "",
    primaryRegion,
    deletedDate,
    owningService,
    versionIdsToStages = {},
  }: Partial<Described> = described ?? {};
  const [, , , region = ""] = arn.split(":");
  const isReplica = (primaryRegion ?? region) !== region;
  const isLeased = owningService === leaseService;
  const isLive = described !== undefined && deletedDate === undefined && !isReplica;
  const isWritable = isLive && owningService === undefined;
  const flags = { isReplica, isLeased, isWritable, isConfigurable: isLeased ? isLive : isWritable };
  const currentVersionId = currentVersionIn(versionIdsToStages);
  return { query, secret: { ...described, name, region, currentVersionId, ...flags } };
}
