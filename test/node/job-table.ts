// What each background job calls outside its region. A job that is missing here fails
// failing-job.test.ts. failing-parties.slow.test.ts breaks each party in three ways.

export type Party =
  | "destination"
  | "receiver"
  | "bucket"
  | "archive"
  | "collector"
  | "rotated database"
  | "idle database"
  | "pooler"
  | "leasing database"
  | "region"
  | "key program";

type Row = { readonly calls: Party } | { readonly callsNothing: string };

const reportsToLeader: Row = { callsNothing: "It sends a node's notes to the region's leader." };
const changesState: Row = { callsNothing: "It reads and changes only the replicated state." };

/** The key is a job's name without the region that some have after a slash. */
export const jobTable: Readonly<Record<string, Row>> = {
  syncs: { calls: "destination" },
  webhooks: { calls: "receiver" },
  backups: { calls: "bucket" },
  "audit-archive": { calls: "archive" },
  "audit-collector": { calls: "collector" },
  rotation: { calls: "rotated database" },
  objections: { calls: "pooler" },
  logins: { calls: "idle database" },
  "lease-revocations": { calls: "leasing database" },
  protection: { calls: "region" },
  readiness: { calls: "region" },
  "ca-bundle": { calls: "region" },
  "active-confirmation": { calls: "region" },
  "unseal-key-test": { calls: "key program" },
  "access-dates": reportsToLeader,
  "credential-uses": reportsToLeader,
  "audit-head": reportsToLeader,
  "sign-ins": reportsToLeader,
  usage: reportsToLeader,
  "region-listener": reportsToLeader,
  purge: changesState,
  keys: changesState,
  "key versions": changesState,
  grants: changesState,
  proposals: changesState,
  census: changesState,
  "stolen-values": changesState,
  "lease-periods": changesState,
  "active-region": { callsNothing: "It only asks the region's own quorum." },
  bootstrap: { callsNothing: "It applies a local file once." },
  certificates: { callsNothing: "It signs with the region's own CA, and writes local files." },
  "audit-retention": { callsNothing: "It deletes local files." },
};

export function listJobKinds(jobs: readonly { readonly name?: string }[] = []): string[] {
  return [...new Set(jobs.map(({ name }) => String(name).replace(/\/.*/, "")))];
}
