// Describes the source and destination of a transfer for its plan.
import { oneLine } from "../../base/terminal.ts";
import type { ClientOptions, HoldfastClient } from "../../client/client.ts";

/** One end of a transfer, as the plan names it. */
export interface End {
  /** `file`, `Holdfast`, `Vault` or `AWS`. */
  readonly Store: string;
  /** A path, a URL or addresses. */
  readonly Location: string;
  readonly Region?: string | undefined;
  /** In Vault, the namespace. */
  readonly Account?: string | undefined;
  readonly Principal?: string | undefined;
}

/** Such as `user/alice`. */
export function principalIn(arn: string | undefined): string | undefined {
  return arn?.split(":").slice(5).join(":");
}

export function endText({ Store, Location, Region, Account, Principal }: End): string {
  const account = Account && `${Store === "Vault" ? "namespace" : "account"} ${Account}`;
  const parts = [`${Store} ${Location}`, Region, account, Principal && `as ${Principal}`];
  return oneLine(parts.filter(Boolean).join(", "));
}

/** `id` is the cluster's fingerprint, which is compared with that of `aws:`. */
export async function regionEnd(
  client: HoldfastClient,
  { endpoints }: ClientOptions,
): Promise<{ end: End; id: string | undefined }> {
  const [{ account, arn, clusterFingerprint }, { region }] = await Promise.all([
    client.whoAmI({}),
    client.status({}),
  ]);
  const end = {
    Store: "Holdfast",
    Location: endpoints.join(","),
    Region: region,
    Account: account,
  };
  return { end: { ...end, Principal: principalIn(arn) }, id: clusterFingerprint };
}
