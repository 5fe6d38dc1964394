// What the fixture of 0.7.0 has: two regions with sites, a share, a folder with a leading slash, a
// finished rotation, and both forms of an environment's audit record. The standby has taken over,
// and the primary region has a batch that it never replicated.
import type { Site } from "./level-16-contents.ts";

export const inStandby = { HOLDFAST_PROFILE: "standby" };

/** `token` is the user's. The administrator's profile provides the rest. */
export async function observeRegion(site: Site, token: string, profile = {}) {
  const read = (name: string, more: Readonly<Record<string, string>>) =>
    site.holdfast(`secret get ${name} --value-only`, more);
  const { Members } = await site.json("cluster members", profile);
  return {
    shared: await read("cafe/prod/", { ...profile, HOLDFAST_TOKEN: token }),
    rotated: await read("/legacy/prod/", profile),
    sites: (Members as readonly { Site: string }[]).map((each) => each.Site),
    grants: await site.json("access grants", profile),
  };
}

/** The records of one source, among which a search expands the compact ones. */
export async function observeReads(site: Site): Promise<unknown> {
  return await site.json("audit search node/audit --secret-name shared/DOMAIN");
}
