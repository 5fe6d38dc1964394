// IAM's calls on OpenID Connect providers.
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { DraftOf } from "../../../contract/operations.ts";
import type { Query } from "./aws-query.ts";
import { as, dateXml, tagPager, tagsXml, type IamCall, type Translations } from "./iam-shapes.ts";

/** IAM's list of providers has no pages. */
const maxListed = 1_000;

function arnIn(query: Query): { readonly provider: string } {
  return { provider: query.required("OpenIDConnectProviderArn") };
}

/**
 * IAM omits the scheme. It allows no port, and Terraform misreads `host:port` and would replace the
 * provider on every apply, so such a URL is returned whole.
 */
function urlOf(issuer: string): string {
  return issuer.replace(/^https:\/\/(?![^/]*:)/, "");
}

function update(query: Query, change: DraftOf<"UpdateIdentityProvider">): IamCall {
  return as("UpdateIdentityProvider", { ...arnIn(query), ...change });
}

export const providerCalls: Translations = {
  CreateOpenIDConnectProvider: (query) =>
    as(
      "PutIdentityProvider",
      {
        issuer: query.required("Url"),
        audiences: query.texts("ClientIDList"),
        thumbprints: query.texts("ThumbprintList"),
        tags: query.tags(),
      },
      ({ provider }) => ({
        OpenIDConnectProviderArn: provider?.arn,
        Tags: tagsXml(provider?.tags),
      }),
    ),
  GetOpenIDConnectProvider: (query) =>
    as("DescribeIdentityProvider", arnIn(query), ({ provider = {} }) => ({
      Url: urlOf(provider.issuer ?? ""),
      ClientIDList: provider.audiences ?? [],
      ThumbprintList: provider.thumbprints ?? [],
      CreateDate: dateXml(provider.createdDate),
      Tags: tagsXml(provider.tags),
    })),
  ListOpenIDConnectProviders: () =>
    as("ListIdentityProviders", { maxResults: maxListed }, ({ providers = [], nextToken }) => {
      if (nextToken !== undefined) throw refuseCall("list_without_pages", { limit: maxListed });
      const arns = providers.flatMap(({ arn }) => (arn === undefined ? [] : [{ Arn: arn }]));
      return { OpenIDConnectProviderList: arns };
    }),
  DeleteOpenIDConnectProvider: (query) => as("DeleteIdentityProvider", arnIn(query)),
  AddClientIDToOpenIDConnectProvider: (query) =>
    update(query, { addAudiences: [query.required("ClientID")] }),
  RemoveClientIDFromOpenIDConnectProvider: (query) =>
    update(query, { removeAudiences: [query.required("ClientID")] }),
  UpdateOpenIDConnectProviderThumbprint: (query) =>
    update(query, { thumbprints: query.texts("ThumbprintList"), clearThumbprints: true }),
  TagOpenIDConnectProvider: (query) => update(query, { tags: query.tags() }),
  UntagOpenIDConnectProvider: (query) => update(query, { removeTags: query.texts("TagKeys") }),
  ListOpenIDConnectProviderTags: (query) => {
    const page = tagPager(query);
    return as("DescribeIdentityProvider", arnIn(query), ({ provider }) => page(provider?.tags));
  },
};
