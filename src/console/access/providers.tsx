// Identity providers (OIDC issuers and CAs of client certificates), and their bindings.
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import type { IdentityProviderDescription } from "../../generated/public-contract.ts";
import {
  findBindingHazards,
  findProviderHazards,
} from "../../features/environments/shared/trust-hazards.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { client } from "../ui/client.ts";
import { passHazards } from "../ui/consent.ts";
import { pairsIn, type Field } from "../ui/form.tsx";
import { unlessEmpty } from "../../base/unless-empty.ts";
import { PrincipalInput } from "../ui/name-inputs.tsx";
import { ListPanel } from "../ui/panels.tsx";
import { PageLink } from "../ui/text.tsx";
import { Loaded } from "../ui/states.tsx";
import { useWholeList } from "../ui/whole-list.ts";
import { holderPath } from "../ui/access-paths.ts";

const isOidc: NonNullable<Field["when"]> = (values) => values["kind"] === "oidc";
const providerFields = {
  name: { label: "Name", placeholder: "github" },
  kind: {
    label: "Type",
    choices: [
      { value: "oidc", label: "OIDC" },
      { value: "mtls", label: "Client certificates (mTLS)" },
    ],
  },
  issuer: { label: "Issuer", description: "The URL in the iss claim", when: isOidc },
  audience: { label: "Audience", description: "The value of the aud claim", when: isOidc },
  keysUrl: {
    label: "JWKS URL",
    description: "By default it is discovered from the issuer.",
    optional: true,
    when: isOidc,
  },
  authorities: {
    label: "CA certificates",
    description: "In PEM. For OIDC, only if a private CA signs the JWKS URL.",
    kind: "multiline",
    optional: true,
  },
} as const;

export function Providers(): ReactNode {
  const add = (
    <ChangeButton
      operation="PutIdentityProvider"
      label="Add provider"
      variant="primary"
      fields={providerFields}
      success="Saved the provider."
      request={async ({ name, kind, authorities, keysUrl, ...oidc }) => {
        const provider = `provider/${name}`;
        await passHazards(await findProviderHazards(client, { provider, issuer: oidc.issuer }));
        return {
          provider,
          authorities: unlessEmpty(authorities),
          ...(kind === "oidc" && { ...oidc, keysUrl: unlessEmpty(keysUrl) }),
        };
      }}
    >
      It replaces a provider of the same name, and keeps that one's bindings.
    </ChangeButton>
  );
  return (
    <Loaded query={useWholeList("ListIdentityProviders")}>
      {(list) => (
        <SpaceBetween size="l">
          <ListPanel
            {...list}
            title="Identity providers"
            actions={add}
            textOf={({ provider = "" }) => provider}
            empty="There are none yet. With a provider, workloads authenticate without a stored credential."
            columns={{
              Name: ({ provider }) => provider,
              Type: ({ kind }) => (kind === "oidc" ? "OIDC" : "Client certificates"),
              Issuer: ({ issuer }) => <span className="wrap">{issuer}</span>,
              Audience: ({ audience }) => audience,
              "Open to owners": ({ forOwners }) => (forOwners ? "Yes" : "No"),
              Actions: ({ provider = "", forOwners }) => (
                <>
                  {forOwners === false && <OpenToOwners provider={provider} />}
                  {forOwners === true && <CloseToOwners provider={provider} />}
                  <ProviderActions provider={provider} />
                </>
              ),
            }}
          />
          {list.items.length > 0 && <Bindings providers={list.items} />}
        </SpaceBetween>
      )}
    </Loaded>
  );
}

function OpenToOwners({ provider }: { readonly provider: string }): ReactNode {
  return (
    <ChangeButton
      operation="PutIdentityProvider"
      resource={provider}
      label="Open to owners"
      title={`Open to owners: ${provider}`}
      variant="inline-link"
      request={() => ({ provider, forOwners: true })}
      success={`Opened ${provider} to owners.`}
    >
      The owners of a folder can then create service tokens that trust its workloads, without an
      administrator. Such a token has access to that folder only.
    </ChangeButton>
  );
}

function CloseToOwners({ provider }: { readonly provider: string }): ReactNode {
  return (
    <ChangeButton
      operation="PutIdentityProvider"
      resource={provider}
      label="Close to owners"
      title={`Close to owners: ${provider}`}
      variant="inline-link"
      isHarmful
      request={() => ({ provider, forOwners: false })}
      success={`Closed ${provider} to owners.`}
    >
      The service tokens that trust its workloads stop working immediately, until you open it again.
      Its bindings are not affected.
    </ChangeButton>
  );
}

function ProviderActions({ provider }: { readonly provider: string }): ReactNode {
  return (
    <>
      <ChangeButton
        operation="BindIdentity"
        resource={provider}
        label="Bind"
        title={`Bind an identity of ${provider}`}
        variant="inline-link"
        fields={{
          principal: { label: "Principal", input: PrincipalInput },
          claims: {
            label: "Claims",
            description: "One key=value on each line. All must match exactly.",
            kind: "pairs",
            placeholder: "sub=repo:acme@12/shop@34:ref:refs/heads/main",
          },
        }}
        request={async ({ principal, claims }) => {
          await passHazards(findBindingHazards(principal, pairsIn(claims)));
          return { provider, principal, claims: pairsIn(claims) };
        }}
        success="Bound the identity."
      />
      <ChangeButton
        operation="DeleteIdentityProvider"
        resource={provider}
        label="Delete"
        title={`Delete ${provider}`}
        variant="inline-link"
        phrase={provider}
        request={() => ({ provider })}
        success={`Deleted ${provider}.`}
      >
        Its bindings are deleted with it, and its identities are rejected immediately. The service
        tokens that trust its workloads stop permanently.
      </ChangeButton>
    </>
  );
}

function Bindings({
  providers,
}: {
  readonly providers: readonly IdentityProviderDescription[];
}): ReactNode {
  const items = providers.flatMap(({ provider = "", identities }) =>
    identities.map(({ identityId = "", principal = "", claims }) => ({
      binding: { provider, identityId, principal },
      claims: claims.map(({ key = "", value = "" }) => `${key}=${value}`).join("\n"),
    })),
  );
  return (
    <ListPanel
      title="Bindings"
      description="A caller with these claims acts as the principal."
      items={items}
      empty="No identity is bound to a principal."
      textOf={({ binding, claims }) => [...Object.values(binding), claims].join(" ")}
      columns={{
        Principal: ({ binding }) => (
          <PageLink to={holderPath(binding.principal)}>{binding.principal}</PageLink>
        ),
        Provider: ({ binding }) => binding.provider,
        Claims: ({ claims }) => <span className="mono value">{claims}</span>,
        Actions: ({ binding }) => (
          <ChangeButton
            operation="UnbindIdentity"
            resource={binding.provider}
            label="Unbind"
            title={`Unbind ${binding.principal}`}
            variant="inline-link"
            request={() => binding}
            success="Deleted the binding."
          >
            Callers with these claims are rejected immediately.
          </ChangeButton>
        ),
      }}
    />
  );
}
