// IAM's calls on managed policies and their versions, inline policies, and attachments.
import { iamName, iamPath } from "../../../base/arn.ts";
import type { ResponseOf } from "../../../contract/operations.ts";
import type { Query, XmlElements } from "./aws-query.ts";
import {
  as,
  dateXml,
  documentXml,
  entityXml,
  idIn,
  pageIn,
  pageOut,
  pager,
  tagPager,
  tagsXml,
  type IamCall,
  type Kind,
  type Translations,
} from "./iam-shapes.ts";

type Policy = NonNullable<ResponseOf<"DescribePolicy">["policy"]>;
type Version = ResponseOf<"DescribePolicy">["version"];
type Holder = NonNullable<ResponseOf<"DescribeGroup">["group"]>;

function policyXml(policy: Policy = {}): XmlElements {
  return {
    ...entityXml("Policy", policy),
    DefaultVersionId: policy.defaultVersionId,
    AttachmentCount: policy.useCount,
    IsAttachable: true,
    Description: policy.description,
    UpdateDate: dateXml(policy.changedDate),
    Tags: tagsXml(policy.tags),
  };
}

function versionXml({ versionId, isDefault, createdDate }: Version = {}): XmlElements {
  return { VersionId: versionId, IsDefaultVersion: isDefault, CreateDate: dateXml(createdDate) };
}

function arnIn(query: Query): { readonly policyName: string } {
  return { policyName: query.required("PolicyArn") };
}

function versionIn(query: Query): { readonly policyName: string; readonly versionId: string } {
  return { ...arnIn(query), versionId: query.required("VersionId") };
}

const managed: Translations = {
  CreatePolicy: (query) =>
    as(
      "CreatePolicy",
      {
        policyName: query.required("PolicyName"),
        policyDocument: query.required("PolicyDocument"),
        path: query.text("Path"),
        description: query.text("Description"),
        tags: query.tags(),
      },
      ({ policy }) => ({ Policy: policyXml(policy) }),
    ),
  GetPolicy: (query) =>
    as("DescribePolicy", arnIn(query), ({ policy }) => ({ Policy: policyXml(policy) })),
  ListPolicies: (query) => {
    // There are no AWS managed policies.
    const isOurs = query.choice("Scope", { All: true, Local: true, AWS: false }) ?? true;
    const filter = {
      pathPrefix: query.text("PathPrefix"),
      onlyUsed: query.boolean("OnlyAttached"),
    };
    return as("ListPolicies", { ...filter, ...pageIn(query) }, ({ policies = [], nextToken }) => ({
      Policies: isOurs ? policies.map((policy) => policyXml(policy)) : [],
      ...pageOut(isOurs ? nextToken : undefined),
    }));
  },
  DeletePolicy: (query) => as("DeletePolicy", arnIn(query)),
  TagPolicy: (query) => as("TagPolicy", { ...arnIn(query), tags: query.tags() }),
  UntagPolicy: (query) => as("TagPolicy", { ...arnIn(query), removeTags: query.texts("TagKeys") }),
  ListPolicyTags: (query) => {
    const page = tagPager(query);
    return as("DescribePolicy", arnIn(query), ({ policy }) => page(policy?.tags));
  },
  ListEntitiesForPolicy: listEntities,
};

function listEntities(query: Query): IamCall {
  const filter = {
    kind: query.choice("EntityFilter", { User: "user", Role: "role", Group: "group" }),
    usage: query.choice("PolicyUsageFilter", {
      PermissionsPolicy: "attached",
      PermissionsBoundary: "boundary",
    }),
    pathPrefix: query.text("PathPrefix"),
  };
  const draft = { ...arnIn(query), ...filter, ...pageIn(query) };
  return as("ListPolicyHolders", draft, ({ holders = [], nextToken }) => {
    const of = (kind: Kind): XmlElements[] =>
      holders
        .filter(({ id }) => id?.startsWith(kind.toLowerCase()))
        .map(({ id = "", uniqueId }) => ({
          [`${kind}Name`]: iamName(id),
          [`${kind}Id`]: uniqueId,
        }));
    const lists = { PolicyGroups: of("Group"), PolicyUsers: of("User"), PolicyRoles: of("Role") };
    return { ...lists, ...pageOut(nextToken) };
  });
}

/** Above every version number, so that the difference sorts the newest first. */
const versionCeiling = 2e9;

const versions: Translations = {
  CreatePolicyVersion: (query) =>
    as(
      "CreatePolicyVersion",
      {
        ...arnIn(query),
        policyDocument: query.required("PolicyDocument"),
        setAsDefault: query.boolean("SetAsDefault"),
      },
      ({ version }) => ({ PolicyVersion: versionXml(version) }),
    ),
  GetPolicyVersion: (query) =>
    as("DescribePolicy", versionIn(query), ({ version, policyDocument }) => ({
      PolicyVersion: { Document: documentXml(policyDocument), ...versionXml(version) },
    })),
  ListPolicyVersions: (query) => {
    const page = pager(query, "Versions");
    return as("DescribePolicy", arnIn(query), ({ policy }) =>
      page(
        (policy?.versions ?? []).map((version) => [
          String(versionCeiling - Number(version.versionId?.slice(1))),
          versionXml(version),
        ]),
      ),
    );
  },
  SetDefaultPolicyVersion: (query) => as("SetDefaultPolicyVersion", versionIn(query)),
  DeletePolicyVersion: (query) => as("DeletePolicyVersion", versionIn(query)),
};

function describeHolder(
  query: Query,
  kind: Kind,
  result: (holder?: Holder) => XmlElements,
): IamCall {
  const id = idIn(query, kind);
  return kind === "Group"
    ? as("DescribeGroup", { group: id, maxResults: 1 }, ({ group }) => result(group))
    : as("DescribePrincipal", { principal: id }, ({ principal }) => result(principal));
}

function ofHolders(kind: Kind): Translations {
  const inline = (query: Query) => ({
    holder: idIn(query, kind),
    policyName: query.required("PolicyName"),
  });
  const attached = (query: Query) => ({ holder: idIn(query, kind), ...arnIn(query) });
  return {
    [`Put${kind}Policy`]: (query) =>
      as("PutPolicy", { ...inline(query), policyDocument: query.required("PolicyDocument") }),
    [`Get${kind}Policy`]: (query) =>
      as("DescribePolicy", inline(query), ({ policy, policyDocument }) => ({
        [`${kind}Name`]: iamName(policy?.holder ?? ""),
        PolicyName: policy?.policyName,
        PolicyDocument: documentXml(policyDocument),
      })),
    [`Delete${kind}Policy`]: (query) => as("DeletePolicy", inline(query)),
    [`List${kind}Policies`]: (query) => {
      const page = pager(query, "PolicyNames");
      return describeHolder(query, kind, ({ ownPolicies = [] } = {}) =>
        page(ownPolicies.map((name) => [name, name])),
      );
    },
    [`Attach${kind}Policy`]: (query) => as("AttachPolicy", attached(query)),
    [`Detach${kind}Policy`]: (query) => as("DetachPolicy", attached(query)),
    [`ListAttached${kind}Policies`]: (query) => {
      const page = pager(query, "AttachedPolicies");
      const prefix = query.text("PathPrefix") ?? "/";
      return describeHolder(query, kind, ({ attachedPolicyArns = [] } = {}) =>
        page(
          attachedPolicyArns
            .filter((arn) => iamPath(arn).startsWith(prefix))
            .map((arn) => [iamName(arn), { PolicyName: iamName(arn), PolicyArn: arn }]),
        ),
      );
    },
  };
}

export const policyCalls: Translations = {
  ...managed,
  ...versions,
  ...ofHolders("User"),
  ...ofHolders("Role"),
  ...ofHolders("Group"),
};
