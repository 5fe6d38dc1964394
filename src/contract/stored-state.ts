// Every kind of state that a region stores, and what a disaster does to it. Replication takes its
// tables from here, readiness checks the regional kinds that applications need, the simulation's
// workload covers each row, and the manual prints it.
import { commandLine } from "./commands/remedy.ts";

export interface StateRow {
  readonly title: string;
  /**
   * - `secret`: replicated with each secret that has a replica.
   * - `identities`: replicated where regions share identities.
   * - `copied`: regional, with a copy in each region that shares identities.
   * - `regional`: never leaves the region.
   */
  readonly scope: "secret" | "identities" | "copied" | "regional";
  /** Regional state that applications lack after a failover unless each region has its own. */
  readonly isNeededInEachRegion?: true;
  readonly failover: string;
  readonly failback: string;
  readonly restore: string;
  /** In a region that was rebuilt empty, once it follows the survivor. */
  readonly emptyRegion: string;
}

const withIdentities = {
  scope: "identities",
  failover:
    "The survivor manages them. Access that was taken away stays so; other unreplicated changes are undone and listed",
  failback: "Management returns",
  restore: "A follower with later records returns them",
  emptyRegion: "Received from the survivor",
} as const;

const regional = {
  scope: "regional",
  failover: "Unaffected",
  failback: "Unaffected",
  restore: "As in the backup",
  emptyRegion: "Lost",
} as const;

export const storedState = {
  secrets: {
    title: "Secrets: values, labels, tags, policies, rotation settings",
    scope: "secret",
    failover:
      "The replica becomes the primary. Unreplicated writes become orphans; those that took access away are repeated",
    failback: "Returned. Those created meanwhile return too, or are named",
    restore:
      "A region that took over wins; otherwise the backup does, and leaves orphans. Changes that took access away are repeated",
    emptyRegion: "Received from the survivor",
  },
  batches: {
    title: "Atomic batches",
    scope: "secret",
    failover: "Whole or absent, or named as incomplete. A retry is applied as a new batch",
    failback: "Returned as their secrets are",
    restore: "As in the backup",
    emptyRegion: "Their secrets are received; a retry is applied as a new batch",
  },
  deletions: {
    title: "Deletions",
    scope: "secret",
    failover:
      "A replicated deletion holds. An unreplicated one is repeated with a recovery window when the region returns, or in an environment becomes an orphan",
    failback: "Scheduled deletions return with their date",
    restore:
      "A later deletion is repeated. After a permanent one, the restored values become orphans",
    emptyRegion: "Scheduled deletions are received",
  },
  history: {
    title: "History of secrets",
    scope: "secret",
    failover: "Undo gives the same result, or says what it does not know",
    failback: "The same",
    restore: "The same",
    emptyRegion: "The same",
  },
  identities: {
    title: "Users, roles, groups, policies, credentials, identity providers, retired regions",
    ...withIdentities,
  },
  grants: {
    title: "Grants, approval rules, access requests, single sign-on clients, trusts in workloads",
    ...withIdentities,
    failover: "The survivor manages them. Grants expire on time, and revocations stay in force",
    restore: "Grants expire on time. A follower with later records returns them",
  },
  syncs: {
    title: "Syncs, their credentials and the allowed destinations",
    ...withIdentities,
    failover:
      "The survivor continues, unless it would undo or delete something. A paused or deleted sync stays so",
    failback: "The same",
    restore: "Paused until each is resumed. `--new-keys` also removes their credentials",
  },
  syncStates: {
    title: "The states of syncs",
    ...regional,
    failover: "The survivor compares each destination",
    failback: "The same",
  },
  people: {
    title: "People, and who owns an address",
    ...withIdentities,
    failover: "Every region records its sign-ins. The records are merged on the next contact",
    failback: "The same",
    restore: "Merged with those of the other regions",
  },
  breakGlass: {
    title: "Break-glass access",
    ...regional,
    failover: "People break the glass in the survivor",
    restore: "Ended",
  },
  sessions: {
    title: "Role sessions and revocations",
    ...withIdentities,
    failover: "Sessions stay valid, and revocations stay in force",
    failback: "The same",
    restore: "Revocations apply again on the first contact",
  },
  keys: {
    title: "KMS keys: IDs, aliases, policies, states",
    ...withIdentities,
    emptyRegion: "Received from the survivor, with new material for secrets",
  },
  applicationKeys: {
    title: "Key material for applications",
    ...withIdentities,
    failover:
      "Every version that the survivor has still decrypts. The lost region returns the others",
    restore: "Later versions are received from the other regions. `--new-keys` rotates every key",
  },
  services: {
    title: "Managing services and rotation functions",
    ...withIdentities,
  },
  rules: {
    title: "Replication rules and stand-ins",
    scope: "copied",
    failover: "The survivor's own apply",
    failback: "The lost region's own apply again",
    restore: "Brought up to date from the other region's copy",
    emptyRegion: "Received from the survivor",
  },
  leases: {
    title: "Leased logins",
    scope: "regional",
    failover:
      "They stay valid, and the new primary finds them in the database. Readers get new ones",
    failback: "The same",
    restore: "The same, once the region is resumed. `--new-keys` revokes them all",
    emptyRegion: "Found in the database, once the region is the secret's primary",
  },
  proposals: {
    title: "Proposals",
    ...regional,
    failover: "Pending ones are cancelled: propose them again in the survivor",
    failback: "Pending ones are cancelled",
    restore: "Pending ones are cancelled",
  },
  orphans: { title: "Orphans", ...regional, failover: "Retained when the lost region returns" },
  followUps: {
    title: "What a disaster has left to do",
    ...regional,
    failover: `\`${commandLine("doctor")}\` lists it, in the region where it arose`,
    restore: "As in the backup, with what the restore adds",
  },
  webhooks: {
    title: "Webhooks, with their URLs and signing keys",
    ...withIdentities,
    failover: "The survivor sends its own events to them. A deleted webhook stays deleted",
  },
  webhookStates: {
    title: "Cursors and unsent events of webhooks, and the webhooks that only a standby has",
    ...regional,
    failover: "The gap is announced. The survivor shares its own webhooks",
    restore: "As in the backup; the gap is announced",
  },
  settings: {
    title: "Settings: host names, limits, allow-lists, single sign-on",
    ...regional,
    isNeededInEachRegion: true,
    failover: "The survivor's own apply",
    restore: "Applied from the backup, or named",
    emptyRegion: "Lost: configure them again",
  },
  backups: {
    title: "Backup schedule",
    ...regional,
    isNeededInEachRegion: true,
    failover: "The survivor's own schedule covers the secrets",
    restore: "Starts again once the region is resumed",
    emptyRegion: "Lost: configure it again",
  },
  signIns: {
    title: "Console sign-ins",
    ...regional,
    failover: "People sign in again",
    failback: "People sign in again",
  },
  usage: { title: "Usage, last-access dates, rotation logs, audit chains", ...regional },
  keyMaterial: {
    title: "Root key, and key material for secrets",
    ...regional,
    restore: "As in the backup, under the same unseal key; replaced with `--new-keys`",
    emptyRegion: "Generated",
  },
  cluster: {
    title: "Members, certificates, join tokens, links to other regions",
    ...regional,
    restore: "A new cluster, on hold: resume it and link it again",
    emptyRegion: "A new cluster: link it again",
  },
} as const satisfies Readonly<Record<string, StateRow>>;

export type StateKind = keyof typeof storedState;
