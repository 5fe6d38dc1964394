// Finds the handlers: an export of one of these modules that has an operation's name in camelCase
// handles that operation. The compiler checks its type. Handlers with further dependencies, such as
// those of replication/, are returned by a function of their module instead.
import { publicOperationNames, type PublicOperationName } from "../../../contract/operations.ts";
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
import * as accessRequests from "../../../features/grants/access-requests.ts";
import * as approvalRules from "../../../features/grants/approval-rules.ts";
import * as manageGrants from "../../../features/grants/manage-grants.ts";
import * as managePeople from "../../../features/people/manage-people.ts";
import * as keyAliases from "../keys/key-aliases.ts";
import * as keyLife from "../keys/key-lifecycle.ts";
import * as manageKeys from "../keys/manage-keys.ts";
import * as rotateKey from "../keys/rotate-key.ts";
import * as exposures from "../../../features/incidents/exposures.ts";
import * as recoveryHold from "../cluster/resume-cluster.ts";
import * as followUps from "../cluster/follow-ups.ts";
import * as searchAudit from "../reports/search-audit.ts";
import * as usage from "../../../features/usage/handlers.ts";
import * as batchChange from "../secrets/batch-change.ts";
import * as batchGet from "../../../features/search/batch-get.ts";
import * as browseSecrets from "../../../features/search/browse-secrets.ts";
import * as changeSecret from "../secrets/change-secret.ts";
import * as listSecrets from "../../../features/search/list-secrets.ts";
import * as readSecret from "../secrets/read-secret.ts";
import * as replication from "../secrets/replication.ts";
import * as resourcePolicy from "../secrets/resource-policy.ts";
import * as secretHistory from "../../../features/undo/secret-history.ts";
import * as writeSecret from "../secrets/write-secret.ts";
import type { Handler, Handlers } from "../operation-call.ts";

type Exports = { readonly [Name in PublicOperationName as Uncapitalize<Name>]?: Handler<Name> };

export function handlersIn(...modules: readonly Exports[]): Handlers {
  const exported = Object.assign({}, ...modules) as Exports;
  return Object.fromEntries(
    publicOperationNames.flatMap((name) => {
      const handler = exported[(name.charAt(0).toLowerCase() + name.slice(1)) as keyof Exports];
      return handler === undefined ? [] : [[name, handler]];
    }),
  );
}

export const serviceHandlers = handlersIn(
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
  accessRequests,
  approvalRules,
  manageGrants,
  managePeople,
  keyAliases,
  keyLife,
  manageKeys,
  rotateKey,
  exposures,
  recoveryHold,
  followUps,
  searchAudit,
  usage,
  batchChange,
  batchGet,
  browseSecrets,
  changeSecret,
  listSecrets,
  readSecret,
  replication,
  resourcePolicy,
  secretHistory,
  writeSecret,
);
