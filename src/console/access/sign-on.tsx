// Single sign-on: one form that sets it up, and a test sign-in that changes no session.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { call } from "../api.ts";
import { startSignOn, type Session, type Tested } from "../sign-in/session.ts";
import { useCall } from "../ui/calls.ts";
import { findProviderHazards } from "../../features/environments/shared/trust-hazards.ts";
import { ChangeButton, Copyable } from "../ui/change-button.tsx";
import { client as api } from "../ui/client.ts";
import { passHazards } from "../ui/consent.ts";
import { unlessEmpty } from "../../base/unless-empty.ts";
import { ListPanel } from "../ui/panels.tsx";
import { ErrorAlert } from "../ui/states.tsx";
import { useTask } from "../values/reveal.ts";

type Offered = NonNullable<Session["sso"]>[number];

function RedirectUri({ session }: { readonly session: Session }): ReactNode {
  const uri = `${session.url ?? location.origin}/console/api/sso/callback`;
  return (
    <>
      At your identity provider, register a web application with this redirect URI:{" "}
      <Copyable label="the redirect URI" text={uri} />
    </>
  );
}

// prettier-ignore
const fields = {
  name: { label: "Name", description: "People see it on the sign-in page.", initial: "company" },
  issuer: { label: "Issuer", placeholder: "https://login.example.com" },
  audience: { label: "Client ID" },
  clientSecret: { label: "Client secret", description: "It is never shown again, so enter it at each change.", optional: true },
  scopes: { label: "Further scopes", description: "Some providers send groups only for the scope groups.", optional: true },
  groupsClaim: { label: "Claim with the groups", initial: "groups" },
  trust: { label: "Trust every address", description: "Only if people cannot choose their own, and the provider does not say which are verified.", kind: "checkbox" },
  authorities: { label: "CA certificates", description: "In PEM, if a private CA signs the provider.", kind: "multiline", optional: true },
} as const;

function SetUp({ session, of }: { readonly session: Session; readonly of?: Offered }): ReactNode {
  const request = { provider: `provider/${of?.provider}` };
  const stored = useCall("DescribeIdentityProvider", request, { enabled: of !== undefined }).data;
  const { issuer, audience, trustAddresses } = stored?.provider ?? {};
  return (
    <ChangeButton
      operation="SetSingleSignOn"
      {...(of
        ? { label: "Edit", title: `Edit ${of.provider}`, variant: "inline-link" }
        : { label: "Set up single sign-on" })}
      fields={{
        ...fields,
        name: { ...fields.name, ...(of && { initial: of.provider, when: () => false }) },
        issuer: { ...fields.issuer, initial: issuer },
        audience: { ...fields.audience, initial: audience },
        scopes: { ...fields.scopes, initial: of?.scopes?.join(" ") },
        groupsClaim: { ...fields.groupsClaim, initial: of?.groupsClaim ?? "groups" },
        trust: { ...fields.trust, initial: trustAddresses ? "on" : "" },
      }}
      request={async (values) => {
        const name = values.name.trim();
        const provider = `provider/${name}`;
        if (of === undefined && session.sso?.some((each) => each.provider === name) === true) {
          throw new Error(`${name} is already set up. Edit it, or choose another name.`);
        }
        const settings = {
          provider,
          authorities: unlessEmpty(values.authorities),
          trustAddresses: values.trust === "on",
        };
        const client = { issuer: values.issuer.trim(), audience: values.audience.trim() };
        await passHazards(await findProviderHazards(api, { provider, isForSignOn: true }));
        // Replacing a provider would lose its CAs and its other audiences.
        await (client.issuer === issuer && client.audience === audience
          ? call("UpdateIdentityProvider", settings)
          : call("PutIdentityProvider", { ...settings, ...client }));
        return {
          provider,
          clientSecret: unlessEmpty(values.clientSecret.trim()),
          scopes: values.scopes.match(/[^\s,]+/g) ?? [],
          groupsClaim: values.groupsClaim.trim(),
          label: of?.label,
        };
      }}
      success="Saved. Now test the sign-in."
    >
      <RedirectUri session={session} />
    </ChangeButton>
  );
}

const addressNotes: Readonly<Record<string, string>> = {
  address_unverified:
    "The provider does not say that this address is verified, so access that is given to it will not apply.",
  address_taken: "Another account has signed in with this address first.",
};

function Outcome({
  provider,
  failure,
  address,
  addressProblem = "",
  groups = [],
}: Tested): ReactNode {
  if (failure !== undefined) {
    return (
      <Alert type="error" header={`The test of ${provider} failed`}>
        <span className="wrap">{failure}</span>
      </Alert>
    );
  }
  const isWhole = address !== undefined && addressProblem === "" && groups.length > 0;
  return (
    <Alert
      type={isWhole ? "success" : "warning"}
      header={`The test of ${provider} signed in ${address ?? "a person without an address"}`}
    >
      <span className="wrap">
        {groups.length > 0
          ? `Groups: ${groups.join(", ")}.`
          : "The provider sent no groups. To grant access to groups, check the scopes and the claim."}{" "}
        {addressNotes[addressProblem]}
      </span>
    </Alert>
  );
}

export function SignOnPanel({ session }: { readonly session: Session }): ReactNode {
  const task = useTask();
  const test = (provider: string): ReactNode => (
    <Button
      variant="inline-link"
      wrapText={false}
      ariaLabel={`Test sign-in with ${provider}`}
      onClick={() => {
        task.start(provider, () => startSignOn(session, { provider, test: true }));
      }}
    >
      Test sign-in
    </Button>
  );
  return (
    <SpaceBetween size="s">
      <ErrorAlert error={task.error} />
      {session.tested && task.error === undefined && <Outcome {...session.tested} />}
      <ListPanel
        title="Single sign-on"
        description={<RedirectUri session={session} />}
        actions={<SetUp session={session} />}
        items={session.sso ?? []}
        textOf={({ provider }) => provider}
        empty="People sign in only with tokens."
        columns={{
          Provider: ({ label }) => label,
          Actions: (each) => (
            <>
              {test(each.provider)}
              {each.scopes !== undefined && <SetUp session={session} of={each} />}
            </>
          ),
        }}
      />
    </SpaceBetween>
  );
}
