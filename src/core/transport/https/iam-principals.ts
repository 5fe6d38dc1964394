// IAM's calls on users, roles, groups and access keys.
import { iamName } from "../../../base/arn.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { DraftOf } from "../../../contract/operations.ts";
import { invalidQuery, type Query } from "./aws-query.ts";
import {
  as,
  dateXml,
  entityXml,
  idIn,
  pageIn,
  pageOut,
  pager,
  principalXml,
  tagPager,
  type IamCall,
  type Kind,
  type Translations,
} from "./iam-shapes.ts";

/** AWS's default for a new role. */
const defaultSessionSeconds = 3_600;

function creation(query: Query, kind: "User" | "Role"): DraftOf<"CreatePrincipal"> {
  return {
    principal: idIn(query, kind),
    path: query.text("Path"),
    permissionsBoundary: query.text("PermissionsBoundary"),
    tags: query.tags(),
  };
}

function ofPrincipals(kind: "User" | "Role"): Translations {
  const update = (query: Query, change: DraftOf<"UpdatePrincipal">): IamCall =>
    as("UpdatePrincipal", { principal: idIn(query, kind), ...change });
  return {
    [`List${kind}s`]: (query) =>
      as(
        "ListPrincipals",
        { kind: kind.toLowerCase(), pathPrefix: query.text("PathPrefix"), ...pageIn(query) },
        ({ principals = [], nextToken }) => ({
          [`${kind}s`]: principals.map((each) => principalXml(kind, each)),
          ...pageOut(nextToken),
        }),
      ),
    [`Delete${kind}`]: (query) =>
      as("DeletePrincipal", { principal: idIn(query, kind), onlyIfEmpty: true }),
    [`Tag${kind}`]: (query) => update(query, { tags: query.tags() }),
    [`Untag${kind}`]: (query) => update(query, { removeTags: query.texts("TagKeys") }),
    [`List${kind}Tags`]: (query) => {
      const page = tagPager(query);
      const draft = { principal: idIn(query, kind) };
      return as("DescribePrincipal", draft, ({ principal }) => page(principal?.tags));
    },
    [`Put${kind}PermissionsBoundary`]: (query) =>
      update(query, { permissionsBoundary: query.required("PermissionsBoundary") }),
    [`Delete${kind}PermissionsBoundary`]: (query) => update(query, { permissionsBoundary: "" }),
  };
}

/** Several calls default to the caller. */
function userIn(query: Query, callerArn: string): string {
  const name = query.text("UserName");
  if (name !== undefined) return `user/${name}`;
  if (callerArn.includes(":user/")) return `user/${iamName(callerArn)}`;
  throw invalidQuery("Must specify userName when calling with non-User credentials");
}

/** Credentials are bound to a principal's name, and policies match its ARN. */
function immutable(kind: Kind): never {
  throw invalidQuery(
    `Changing the name or path of a ${kind.toLowerCase()} is not supported. Create a new one ` +
      "instead; with Terraform, use apply -replace.",
  );
}

const users: Translations = {
  ...ofPrincipals("User"),
  CreateUser: (query) =>
    as("CreatePrincipal", creation(query, "User"), ({ principal }) => ({
      User: principalXml("User", principal),
    })),
  GetUser: (query, callerArn) =>
    as("DescribePrincipal", { principal: userIn(query, callerArn) }, ({ principal }) => ({
      User: principalXml("User", principal),
    })),
  UpdateUser: () => immutable("User"),
};

const roles: Translations = {
  ...ofPrincipals("Role"),
  CreateRole: (query) =>
    as(
      "CreatePrincipal",
      {
        ...creation(query, "Role"),
        trustPolicy: query.required("AssumeRolePolicyDocument"),
        description: query.text("Description"),
        maxSessionSeconds: query.integer("MaxSessionDuration") ?? defaultSessionSeconds,
      },
      ({ principal }) => ({ Role: principalXml("Role", principal) }),
    ),
  GetRole: (query) =>
    as("DescribePrincipal", { principal: idIn(query, "Role") }, ({ principal }) => ({
      Role: principalXml("Role", principal),
    })),
  UpdateRole: (query) =>
    as(
      "UpdatePrincipal",
      {
        principal: idIn(query, "Role"),
        description: query.text("Description"),
        maxSessionSeconds: query.integer("MaxSessionDuration"),
      },
      () => ({}),
    ),
  UpdateRoleDescription: (query) =>
    as(
      "UpdatePrincipal",
      { principal: idIn(query, "Role"), description: query.text("Description") },
      ({ principal }) => ({ Role: principalXml("Role", principal) }),
    ),
  UpdateAssumeRolePolicy: (query) =>
    as("UpdatePrincipal", {
      principal: idIn(query, "Role"),
      trustPolicy: query.required("PolicyDocument"),
    }),
};

const groups: Translations = {
  CreateGroup: (query) =>
    as("CreateGroup", { group: idIn(query, "Group"), path: query.text("Path") }, ({ group }) => ({
      Group: entityXml("Group", group),
    })),
  GetGroup: (query) =>
    as(
      "DescribeGroup",
      { group: idIn(query, "Group"), ...pageIn(query) },
      ({ group, members = [], nextToken }) => ({
        Group: entityXml("Group", group),
        Users: members
          .filter(({ id }) => id?.startsWith("user/"))
          .map((user) => entityXml("User", user)),
        ...pageOut(nextToken),
      }),
    ),
  ListGroups: (query) => listGroups(query, { pathPrefix: query.text("PathPrefix") }),
  ListGroupsForUser: (query) => listGroups(query, { member: idIn(query, "User") }),
  UpdateGroup: () => immutable("Group"),
  DeleteGroup: (query) => as("DeleteGroup", { group: idIn(query, "Group"), onlyIfEmpty: true }),
  AddUserToGroup: (query) =>
    as("AddToGroup", { group: idIn(query, "Group"), principal: idIn(query, "User") }),
  RemoveUserFromGroup: (query) =>
    as("RemoveFromGroup", { group: idIn(query, "Group"), principal: idIn(query, "User") }),
};

function listGroups(query: Query, filter: DraftOf<"ListGroups">): IamCall {
  return as("ListGroups", { ...filter, ...pageIn(query) }, ({ groups: found = [], nextToken }) => ({
    Groups: found.map((group) => entityXml("Group", group)),
    ...pageOut(nextToken),
  }));
}

const accessKeys: Translations = {
  CreateAccessKey: (query, callerArn) => {
    const principal = userIn(query, callerArn);
    return as("CreateAccessKey", { principal }, (key) => ({
      AccessKey: {
        UserName: iamName(principal),
        AccessKeyId: key.accessKeyId,
        Status: "Active",
        SecretAccessKey: key.secretAccessKey,
        CreateDate: dateXml(key.createdDate),
      },
    }));
  },
  ListAccessKeys: (query, callerArn) => {
    const principal = userIn(query, callerArn);
    const page = pager(query, "AccessKeyMetadata");
    return as("ListCredentials", { principal }, ({ credentials = [] }) =>
      page(
        credentials
          .filter(({ kind }) => kind === "access-key")
          .map(({ id = "", active, createdDate }) => [
            id,
            {
              UserName: iamName(principal),
              AccessKeyId: id,
              Status: active === true ? "Active" : "Inactive",
              CreateDate: dateXml(createdDate),
            },
          ]),
      ),
    );
  },
  GetAccessKeyLastUsed: (query) =>
    as(
      "DescribeAccessKey",
      { accessKeyId: query.required("AccessKeyId") },
      ({ principal = "", credential }) => ({
        UserName: iamName(principal),
        AccessKeyLastUsed: {
          LastUsedDate: dateXml(credential?.lastUsedDate),
          ServiceName: "N/A",
          Region: "N/A",
        },
      }),
    ),
  UpdateAccessKey: (query, callerArn) =>
    as("UpdateAccessKey", {
      principal: userIn(query, callerArn),
      accessKeyId: query.required("AccessKeyId"),
      active: query.choice("Status", { Active: true, Inactive: false }),
    }),
  DeleteAccessKey: (query, callerArn) =>
    as("DeleteAccessKey", {
      principal: userIn(query, callerArn),
      accessKeyId: query.required("AccessKeyId"),
    }),
};

function none(query: Query, principal: string, element: string): IamCall {
  const page = pager(query, element);
  return as("DescribePrincipal", { principal }, () => page([]));
}

function noLoginProfile(): never {
  throw refuseCall("login_profile_not_found", {});
}

/** Before deleting a user or role, Terraform queries these resources, which Holdfast never has. */
const absent: Translations = {
  ListInstanceProfilesForRole: (query) => none(query, idIn(query, "Role"), "InstanceProfiles"),
  ListSSHPublicKeys: (query, arn) => none(query, userIn(query, arn), "SSHPublicKeys"),
  ListMFADevices: (query, arn) => none(query, userIn(query, arn), "MFADevices"),
  ListSigningCertificates: (query, arn) => none(query, userIn(query, arn), "Certificates"),
  ListServiceSpecificCredentials: (query, arn) => {
    query.text("ServiceName");
    return none(query, userIn(query, arn), "ServiceSpecificCredentials");
  },
  ListVirtualMFADevices: (query) => {
    query.text("AssignmentStatus");
    const page = pager(query, "VirtualMFADevices");
    return as("WhoAmI", {}, () => page([]));
  },
  GetLoginProfile: noLoginProfile,
  DeleteLoginProfile: noLoginProfile,
};

export const principalCalls: Translations = {
  ...users,
  ...roles,
  ...groups,
  ...accessKeys,
  ...absent,
};
