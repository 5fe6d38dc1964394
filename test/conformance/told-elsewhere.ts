// Rows of AWS's behaviour that no table can have: why not, and what shows them instead.

/** By the row's name in the tables. */
export const toldElsewhere: Readonly<Record<string, string>> = {
  "3.3.1 #16": "a rotation under way: test/core/secrets/moved-by-hand.test.ts",
  "3.3.1 #17": "a rotation under way: test/core/secrets/commands/change-rotation.test.ts",
  "4 RotateSecret": "told as `5.12 retry`",
  "4 PutSecretValue during rotation":
    "a rotation under way: test/features/rotation/rotation-scheduler.test.ts",
  "5 T-KMSX": "another account's caller: there is one account",
  "5 T-REP":
    "a replica, which takes two regions: test/features/replication/aws-replication.test.ts",
  "5 T-KMSA": "a caller without a right on a key: test/core/services/keys/key-of-secret.test.ts",
  "5 T-MGD": "a secret managed by a service: there is none",
  "16 #29": "a rotation that has ended: test/features/rotation/rotation-scheduler.test.ts",
  "16 #30": "a rotation under way: test/features/rotation/rotation-scheduler.test.ts",
  "16 #31": "a rotation under way, as above",
  "16 #32": "a rotation under way, as above",
  "16 #34": "a rotation function's event: test/features/rotation/functions-elsewhere.test.ts",
  "16 #35": "a rotation function's event, as above",
  "16 #50": "a replica: test/features/replication/aws-replication.test.ts",
  "16 #51": "a replica, as above",
  "16 #52": "a replica, as above; on others `5.17 StopReplicationToReplica`",
  "16 #53": "a replica, as above",
  "16 #57": "another account's caller: there is one account",
  "16 #58":
    "a caller with a policy of its own: test/core/services/authorization/authorization.test.ts",

  "5.4 Pending version reserved by rotation":
    "a rotation under way: test/features/rotation/rotation-scheduler.test.ts",
  "5.4 Other account, default key": "another account's caller: there is one account",
  "5.4 No kms:Decrypt":
    "a caller without a right on a key: test/core/services/keys/key-of-secret.test.ts",
  "5.6 failed first RotateSecret": "told as `16 #27`",
  "5.6 NextRotationDate": "a rotation schedule: test/core/secrets/rotation-window.test.ts",
  "5.9 has replicas": "a replica: test/features/replication/aws-replication.test.ts",
  "5.9 replica": "a replica, as above",
  "5.9 managed secret": "a secret managed by a service: there is none",
  "5.12 pending rotation unfinished": "told as `5 T-PREV`",

  "6 Encryption context":
    "what a key's policy is asked: test/core/services/keys/key-of-secret.test.ts",
  "6 Access validation": "a caller without a right on a key, as above",
  "6 Who is charged/authorised": "a caller without a right on a key, as above",
  "6 Calls triggering GenerateDataKey": "a caller without a right on a key, as above",
  "6 Calls triggering Decrypt": "a caller without a right on a key, as above",
  "6 Cost shape": "told as `6 Scheme`",
  "6 Replica": "a replica: test/features/replication/aws-replication.test.ts",
  "6 Cross-account with default key": "another account's caller: there is one account",
  "7 requests a second": "what a clock counts: test/core/services/rate-limits.test.ts",
  "7 Secrets": "500,000 secrets: test/core/machine/apply.test.ts, with fewer",
};
