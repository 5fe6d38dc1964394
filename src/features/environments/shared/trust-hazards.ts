// Finds the hazards of trusting workloads, for the command line and the console.
import { someOf } from "../../../base/text.ts";
import type { ApiClient } from "../../../contract/api-client.ts";
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { folderOf } from "../../../contract/references.ts";
import { fetchEnvironments } from "./read-definitions.ts";
import { isProduction } from "./stages.ts";
import { isOfPullRequests } from "../../grants/shared/pull-request-subject.ts";

/** A token for `shop/` also reads `shop/prod/`, so every environment in the folder counts. */
export async function findTrustHazards(
  client: ApiClient,
  { prefix, subject }: { readonly prefix: string; readonly subject?: string | undefined },
): Promise<readonly Hazard[]> {
  if (subject === undefined || !isOfPullRequests(subject)) return [];
  const folder = prefix.endsWith("/") ? prefix : `${prefix}/`;
  const environments = await fetchEnvironments(client, { prefix: folder });
  const opened = [...environments].flatMap(([name, { isProtected }]) => (isProtected ? name : []));
  // A token may precede its environment, and production is protected from its creation.
  if (!environments.has(folder) && isProduction(folder)) opened.push(folder);
  return opened.map((environment) =>
    hazard("pull_requests_trusted", { opened: environment, environment, isProtected: true }),
  );
}

/** A pull request's job can read whatever is shared with the folder of its preview. */
export async function findShareHazards(
  client: ApiClient,
  { folder, source }: { readonly folder: string; readonly source: string },
): Promise<readonly Hazard[]> {
  if (!`${folder}/`.includes("/previews/")) return [];
  const environments = await fetchEnvironments(client, { prefix: folderOf(source) });
  return [...environments]
    .filter(([name, it]) => it.isProtected && `${source}/`.startsWith(name))
    .map(([environment]) => hazard("shared_with_previews", { environment, isProtected: true }));
}

/** GitHub's other claims, such as `ref`, can be those of the branch that a pull request targets. */
export function findBindingHazards(
  principal: string,
  claims: readonly { readonly key?: string | undefined }[],
): readonly Hazard[] {
  const has = (pattern: RegExp): boolean => claims.some(({ key }) => key && pattern.test(key));
  const isForGitHub = has(/^\/?(?:repository|workflow|job_workflow)/);
  return isForGitHub && !has(/^\/?sub$/) ? [hazard("binding_without_subject", { principal })] : [];
}

interface ProviderChange {
  readonly provider: string;
  readonly issuer?: string | undefined;
  readonly isForSignOn?: boolean | undefined;
}

/** A trust is made for one issuer, and single sign-on closes a provider to owners. */
export async function findProviderHazards(
  client: ApiClient,
  { provider, issuer, isForSignOn }: ProviderChange,
): Promise<readonly Hazard[]> {
  if (issuer === undefined && !isForSignOn) return [];
  // The caller may be creating the provider, or lack the right to see it.
  const before = await client.describeIdentityProvider({ provider }).catch(() => undefined);
  const { forOwners, issuer: earlier } = before?.provider ?? {};
  if (!forOwners || (!isForSignOn && issuer === earlier)) return [];
  const stopped: string[] = [];
  for await (const page of pagesOf((nextToken) => client.listServiceTokens({ nextToken }))) {
    for (const each of page.serviceTokens) {
      if (`provider/${each.provider}` !== provider || each.trust?.state !== "active") continue;
      stopped.push(`${each.name} of ${each.prefix}`);
    }
  }
  if (stopped.length === 0) return [];
  return [hazard("trusts_stopped", { provider, tokens: someOf(stopped) })];
}
