// The handlers of the core's public operations.
import * as explainAccess from "./explain-access.ts";
import * as endSessions from "../access/end-sessions.ts";
import * as manageCredentials from "../access/manage-credentials.ts";
import * as manageGroups from "../access/manage-groups.ts";
import * as manageIdentities from "../access/manage-identities.ts";
import * as managePolicies from "../access/manage-policies.ts";
import * as managePrincipals from "../access/manage-principals.ts";
import * as manageSessions from "../access/manage-sessions.ts";
import * as policyVersions from "../access/policy-versions.ts";
import * as managingServices from "../managed/managing-services.ts";
import * as changeMembers from "../cluster/change-members.ts";
import * as joinTokens from "../cluster/join-tokens.ts";
import * as signOnClients from "../access/sign-on-clients.ts";
import * as keyAliases from "../keys/key-aliases.ts";
import * as keyLife from "../keys/key-lifecycle.ts";
import * as manageKeys from "../keys/manage-keys.ts";
import * as rotateKey from "../keys/rotate-key.ts";
import * as recoveryHold from "../cluster/resume-cluster.ts";
import * as followUps from "../follow-ups.ts";
import * as searchAudit from "../reports/search-audit.ts";
import * as batchChange from "../secrets/batch-change.ts";
import * as changeSecret from "../secrets/change-secret.ts";
import * as readSecret from "../secrets/read-secret.ts";
import * as replication from "../secrets/replication.ts";
import * as resourcePolicy from "../secrets/resource-policy.ts";
import * as writeSecret from "../secrets/write-secret.ts";
import { handlersIn } from "../handlers-in.ts";

export const coreHandlers = handlersIn(
  explainAccess,
  endSessions,
  manageCredentials,
  manageGroups,
  manageIdentities,
  managePolicies,
  managePrincipals,
  manageSessions,
  policyVersions,
  managingServices,
  changeMembers,
  joinTokens,
  signOnClients,
  keyAliases,
  keyLife,
  manageKeys,
  rotateKey,
  recoveryHold,
  followUps,
  searchAudit,
  batchChange,
  changeSecret,
  readSecret,
  replication,
  resourcePolicy,
  writeSecret,
);
