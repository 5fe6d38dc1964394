// The types of the events that webhooks send.

/** The `detail-type` of each type that a webhook can subscribe to. */
const subscribable = {
  "secret.created": "Secret Created",
  "secret.changed": "Secret Label Updated",
  "secret.metadata_changed": "Secret Metadata Updated",
  "secret.deleted": "Secret Deletion Scheduled",
  "secret.restored": "Secret Restored",
  "secret.purged": "Secret Purged",
  "secret.expiring": "Secret Expiring",
  "rotation.succeeded": "Secret Rotation Succeeded",
  "rotation.failed": "Secret Rotation Failed",
  "rotation.overdue": "Secret Rotation Overdue",
  "certificate.expiring": "Certificate Expiring",
  "credential.expiring": "Credential Expiring",
  "region.lagging": "Region Lagging",
  "backup.failed": "Backup Failed",
  "lease.stuck": "Lease Revocation Stuck",
  "lease.failing": "Leased Secret Failing",
  "access.requested": "Access Requested",
  "access.decided": "Access Request Decided",
  "access.break_glass": "Break-Glass Access Granted",
  "change.proposed": "Change Proposed",
  "change.decided": "Proposal Decided",
  "protection.ended": "Environment Protection Ended",
  "protection.overridden": "Environment Protection Overridden",
  "protection.review_ended": "Required Review Ended",
  "key.deletion_scheduled": "Key Deletion Scheduled",
  "token.created": "Service Token Created",
  "sync.failing": "Sync Failing",
  "sync.repaired": "Sync Destination Repaired",
} as const;

export const detailTypes = {
  ...subscribable,
  "webhook.test": "Webhook Test",
  "webhook.dropped": "Webhook Events Dropped",
} as const;

export type EventType = keyof typeof detailTypes;

export const eventTypes = Object.keys(subscribable) as readonly EventType[];

/**
 * Whether a webhook with these patterns gets any event about a folder. No pattern means all types.
 */
export function concernsFolders(patterns: readonly string[]): boolean {
  const ofRegion = /^(?:certificate|region|backup|key)\./;
  return patterns.length === 0 || patterns.some((each) => !ofRegion.test(each));
}
