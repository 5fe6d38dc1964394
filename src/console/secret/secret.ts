// A secret's metadata, as the tabs of its page get it.
import type { UseQueryResult } from "@tanstack/react-query";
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
  /** It is described, not deleted, not a replica, and not managed by a service. */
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
  const isWritable =
    described !== undefined && (deletedDate ?? owningService) === undefined && !isReplica;
  const currentVersionId = currentVersionIn(versionIdsToStages);
  return { query, secret: { ...described, name, region, currentVersionId, isReplica, isWritable } };
}
