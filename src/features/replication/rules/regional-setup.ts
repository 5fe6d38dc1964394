// Compares the setup that is not replicated, to find what a region lacks to take over from this
// one.
import { isAllowedHost } from "../../../core/services/outbound-hosts.ts";
import type { StateKind, storedState } from "../../../contract/stored-state.ts";
import type { RegionSetup } from "../known-regions.ts";
import type { FindingKind, Findings } from "./findings.ts";

interface Setups {
  readonly to: string;
  readonly needed: RegionSetup;
  readonly found: RegionSetup;
  /** Whether people use single sign-on, whose redirect URI derives from the console's URL. */
  readonly hasSignOn: boolean;
}

type Comparison = (setups: Setups) => readonly [kind: FindingKind, examples: readonly string[]];

function missing(
  { needed, found }: Setups,
  list: Exclude<keyof RegionSetup, "hasBackups" | "limits">,
): readonly string[] {
  return needed[list].filter((name) => !found[list].includes(name));
}

type NeededKind = {
  [Kind in StateKind]: (typeof storedState)[Kind] extends { isNeededInEachRegion: true }
    ? Kind
    : never;
}[StateKind];

/** The compiler requires a comparison for each kind of state that every region must set up. */
const comparisons: Readonly<Record<NeededKind, readonly [Comparison, ...Comparison[]]>> = {
  backups: [
    ({ to, needed, found }) => [
      "backups_missing",
      needed.hasBackups && !found.hasBackups ? [to] : [],
    ],
  ],
  settings: [
    // The setup has webhooks only while a linked region's feature level is too low to share them.
    (setups) => ["webhook_missing", missing(setups, "webhooks")],
    (setups) => ["sso_missing", missing(setups, "ssoProviders")],
    // A URL whose host the other region does not accept is meant for this region only.
    ({ needed, found, hasSignOn }) => [
      hasSignOn ? "sso_redirect_differs" : "console_url_differs",
      found.consoleUrls.every((url) => needed.consoleUrls.includes(url))
        ? []
        : needed.consoleUrls.filter((url) => found.hostNames.includes(new URL(url).hostname)),
    ],
    // If the regions share one host name, the other names may be meant for this region only.
    (setups) => {
      const names = missing(setups, "hostNames");
      const isAnyShared = names.length < setups.needed.hostNames.length;
      return [isAnyShared ? "host_name_missing" : "no_shared_host_name", names];
    },
    (setups) => [
      "certificate_name_missing",
      missing(setups, "certifiedNames").filter((name) => setups.found.hostNames.includes(name)),
    ],
    (setups) => [
      "outbound_host_missing",
      missing(setups, "outboundHosts").filter(
        (entry) => !setups.found.outboundHosts.includes(entry.replace(/^\S+/, "*")),
      ),
    ],
    ({ needed, found }) => [
      "limit_lower",
      Object.entries(needed.limits)
        .filter(([key, value]) => (found.limits[key] ?? Infinity) < value)
        .map(([key, value]) => `limits.${key}: ${value}`),
    ],
  ],
};

export function addSetupFindings(findings: Findings, setups: Setups): void {
  for (const compare of Object.values(comparisons).flat()) {
    const [kind, examples] = compare(setups);
    for (const example of examples) findings.add(kind, example);
  }
}

/** Whether a region may call an identity provider's host. */
export function mayFetchKeys({ outboundHosts }: RegionSetup, host: string): boolean {
  const hosts = outboundHosts.flatMap(
    (entry) => /^(\S+) in identityProviderHosts$/.exec(entry)?.[1] ?? [],
  );
  return hosts.includes("*") || isAllowedHost(host, hosts);
}
