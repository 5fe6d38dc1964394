// All that the node and other features may import from this feature, besides its declaration.
export {
  backupTime,
  parseBackupName,
  StoreError,
  type BackupName,
  type BackupStore,
} from "./backup-store.ts";
export { checkChunks, openStore, type CheckedBytes } from "./open-store.ts";
export type { S3Settings } from "./s3-store.ts";
export {
  archiveSection,
  backupSection,
  withBackupPaths,
  type ArchiveSettings,
  type BackupSettings,
} from "./settings.ts";
