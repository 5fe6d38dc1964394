// What answers each operation on who may do what.
import type { AccessOperationName } from "../../contract/operations.ts";
import type { Handlers } from "../operation-call.ts";
import { explainDecisionById, testAccess } from "./explain-access.ts";
import {
  createAccessKey,
  createToken,
  deleteAccessKey,
  deleteToken,
  listCredentials,
  updateAccessKey,
  updateToken,
} from "./manage-credentials.ts";
import {
  addToGroup,
  createGroup,
  deleteGroup,
  listGroups,
  removeFromGroup,
} from "./manage-groups.ts";
import {
  bindIdentity,
  deleteIdentityProvider,
  listIdentityProviders,
  putIdentityProvider,
  unbindIdentity,
} from "./manage-identities.ts";
import { assumeRole, endSessions } from "./manage-sessions.ts";
import {
  attachPolicy,
  deletePolicy,
  describePolicy,
  detachPolicy,
  lintPolicyDocument,
  listPolicies,
  putPolicy,
} from "./manage-policies.ts";
import {
  createPrincipal,
  deletePrincipal,
  describePrincipal,
  listPrincipals,
  updatePrincipal,
  whoAmI,
} from "./manage-principals.ts";

export const accessHandlers: Required<Pick<Handlers, AccessOperationName>> = {
  AddToGroup: addToGroup,
  AssumeRole: assumeRole,
  AttachPolicy: attachPolicy,
  BindIdentity: bindIdentity,
  CreateAccessKey: createAccessKey,
  CreateGroup: createGroup,
  CreatePrincipal: createPrincipal,
  CreateToken: createToken,
  DeleteAccessKey: deleteAccessKey,
  DeleteGroup: deleteGroup,
  DeleteIdentityProvider: deleteIdentityProvider,
  DeletePolicy: deletePolicy,
  DeletePrincipal: deletePrincipal,
  DeleteToken: deleteToken,
  DescribePolicy: describePolicy,
  DescribePrincipal: describePrincipal,
  DetachPolicy: detachPolicy,
  EndSessions: endSessions,
  ExplainDecision: explainDecisionById,
  ListCredentials: listCredentials,
  ListGroups: listGroups,
  ListIdentityProviders: listIdentityProviders,
  ListPolicies: listPolicies,
  ListPrincipals: listPrincipals,
  PutIdentityProvider: putIdentityProvider,
  LintPolicy: lintPolicyDocument,
  PutPolicy: putPolicy,
  RemoveFromGroup: removeFromGroup,
  TestAccess: testAccess,
  UnbindIdentity: unbindIdentity,
  UpdateAccessKey: updateAccessKey,
  UpdatePrincipal: updatePrincipal,
  UpdateToken: updateToken,
  WhoAmI: whoAmI,
};
