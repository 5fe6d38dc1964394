// Failover, failback and switchover: scope, readiness, plan and typed confirmation.
import Alert from "@cloudscape-design/components/alert";
import Container from "@cloudscape-design/components/container";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import { isPartlyCounted } from "../../features/replication/shared/region-moves.ts";
import type {
  FailBackRequest,
  FailOverResponse,
  RegionLink,
} from "../../generated/public-contract.ts";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { useTask } from "../ui/change.ts";
import { passHazards } from "../ui/consent.ts";
import { TextField } from "../ui/fields.tsx";
import { useForm } from "../ui/form.tsx";
import { GuardedWizard } from "../ui/guarded-wizard.tsx";
import { SecretInput } from "../ui/name-inputs.tsx";
import { Page } from "../ui/page.tsx";
import { Properties, Panel } from "../ui/panels.tsx";
import { Loaded, Loading } from "../ui/states.tsx";
import { Time } from "../ui/time.tsx";
import { BalancerWarning } from "./balancer-warning.tsx";
import { linkState } from "./link-state.ts";
import { Missing, Problems, Progress, useMoveRun } from "./move-progress.tsx";
import type { Move, Moved } from "./moves.ts";
import { Findings, Readiness } from "./readiness.tsx";
import { Links } from "./replication.tsx";
import { parsePrefix } from "../../contract/name-prefix.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

const scopes = [
  {
    value: "all",
    label: "All secrets",
    description: "The management of shared identities moves with them",
  },
  { value: "prefix", label: "Secrets in a folder" },
  { value: "name", label: "One secret" },
];

export function MovePage({ move }: { readonly move: Move }): ReactNode {
  const canList = useCan("ListRegions");
  const regions = useCall("ListRegions", {}, { enabled: canList === true, refetchMs: 5000 });
  const isLoading = canList === undefined || regions.isLoading;
  return (
    <Page
      title={move.title}
      description={move.purpose}
      parents={[{ text: "Regions and cluster", path: "/regions" }]}
    >
      {isLoading ? <Loading /> : <Steps move={move} links={regions.data?.regions ?? []} />}
    </Page>
  );
}

interface MoveProps {
  readonly move: Move;
  readonly links: readonly RegionLink[];
}

function useScope({ move, links }: MoveProps) {
  const choices = links.map(({ region = "" }) => ({ value: region, label: region }));
  const form = useForm({
    // With several links, the operator must choose.
    other: {
      label: move.other ?? "",
      initial: choices.length === 1 ? undefined : "",
      ...(choices.length > 0 && { choices }),
      when: () => move.other !== undefined,
    },
    scope: { label: "Secrets", choices: scopes },
    prefix: { label: "Folder", placeholder: "prod/", when: ({ scope }) => scope === "prefix" },
    name: { label: "Secret", input: SecretInput, when: ({ scope }) => scope === "name" },
  });
  const { other, scope: kind, prefix, name } = form.values;
  const byKind: Record<string, [FailBackRequest, string]> = {
    prefix: [{ prefix: parsePrefix(prefix) }, `Names that start with ${parsePrefix(prefix)}`],
    name: [{ name }, name],
  };
  const [scope, words] = byKind[kind] ?? [{}, "All secrets"];
  return { form, other, scope, words };
}

function Steps({ move, links }: MoveProps): ReactNode {
  const navigate = useNavigate();
  const [step, setStep] = useState(0);
  const [typed, setTyped] = useState("");
  const { form, other, scope, words } = useScope({ move, links });
  const task = useTask("notify");
  const { run, start } = useMoveRun(() => move.send(other, scope));
  // A dry run walks every replica: it is repeated for each step, and not for other changes.
  const plan = useQuery({
    queryKey: ["move", move.id, other, scope, step],
    queryFn: () => move.send(other, { ...scope, dryRun: true }),
    enabled: step > 0,
    staleTime: "static",
    gcTime: 0,
  });
  const phrase = plan.data?.to.join(", ") ?? "";
  if (run !== undefined && plan.data !== undefined) {
    return <Progress run={run} plan={plan.data} onContinue={start} />;
  }
  const submit = async (): Promise<void> => {
    await passHazards((plan.data && (await move.findHazards?.(other, scope, plan.data))) ?? []);
    start();
  };
  const confirmation = phrase !== "" && (
    <TextField label={`To confirm, type ${phrase}`} value={typed} onChange={setTyped} />
  );
  const steps = [
    {
      title: "Scope",
      content: <Container>{form.inputs}</Container>,
      obstacle: !form.isComplete && "Fill in every field.",
    },
    {
      title: "Readiness",
      content: (
        <Loaded query={plan}>{(planned) => <Preflight plan={planned} links={links} />}</Loaded>
      ),
      obstacle: !plan.isSuccess && "There is no plan yet.",
    },
    {
      title: "Plan and confirmation",
      content: (
        <Loaded query={plan}>
          {(planned) => (
            <Plan plan={planned} scope={words}>
              {form.values.scope === "all" && warnOfBalancer(move, other)}
              {confirmation}
            </Plan>
          )}
        </Loaded>
      ),
      obstacle:
        phrase === ""
          ? "There is nothing to move."
          : typed !== phrase && `Type ${phrase} to confirm.`,
    },
  ];
  return (
    <GuardedWizard
      steps={steps}
      step={step}
      submitButtonText={move.title}
      onStep={(next) => {
        setStep(next);
        setTyped("");
      }}
      onSubmit={() => void task.run(submit)}
      onCancel={() => void navigate("/regions")}
    />
  );
}

/** A failover is sent to the successor, so a balancer that follows it does no harm. */
function warnOfBalancer({ id }: Move, to: string): ReactNode {
  if (id === "failover") return null;
  const command =
    id === "failback" ? commandLine("region failback") : commandLine("region switchover", { to });
  return <BalancerWarning command={command} />;
}

const nothing = <Alert>No secret would move: they have already moved, or none matches.</Alert>;

function Preflight({
  plan,
  links,
}: {
  readonly plan: Moved;
  readonly links: readonly RegionLink[];
}): ReactNode {
  const canCheck = useCan("CheckReadiness");
  const { failover, to } = plan;
  if (failover !== undefined) {
    return (
      <LostRegion report={failover} link={links.find(({ region }) => region === failover.from)} />
    );
  }
  if (to.length === 0) return nothing;
  const targets = links.filter(({ region = "" }) => to.includes(region));
  return (
    <SpaceBetween size="l">
      {targets
        .filter(({ hasOrphans }) => hasOrphans === true)
        .map(({ region }) => (
          <Alert key={region} type="warning" header={`${region ?? ""} retains unreplicated writes`}>
            Review them in that region's console. If a rotation's new password is among them, adopt
            it first.
          </Alert>
        ))}
      {targets.length > 0 && <Links links={targets} />}
      {canCheck === true &&
        to.map((region) => <Readiness key={region} to={region} assessed="now" />)}
      {canCheck === false && (
        <Alert>Readiness was not checked: that needs holdfast:CheckReadiness.</Alert>
      )}
    </SpaceBetween>
  );
}

function LostRegion({
  report,
  link,
}: {
  readonly report: FailOverResponse;
  readonly link: RegionLink | undefined;
}): ReactNode {
  const { region, from = "", findings, findingsAt, standsIn } = report;
  const reported = (
    <>
      Unchanged since <Time at={findingsAt} format="exact" />. It covers all of that region's
      secrets.
    </>
  );
  const withoutFindings =
    findingsAt === undefined
      ? `${from} never reported its readiness, so secrets without a replica cannot be counted.`
      : "It found nothing that would break.";
  return (
    <SpaceBetween size="l">
      {link !== undefined && linkState(link).type === "success" && (
        <Alert type="warning" header={`${from} still responds`}>
          A switchover, started in the console of {from}, loses nothing.
        </Alert>
      )}
      {standsIn === false && (
        <Alert type="warning" header={`This region rejects requests addressed to ${from}`}>
          To serve unchanged applications, run{" "}
          <code className="mono">{commandLine("region stand-in enable", from)}</code>.
        </Alert>
      )}
      <Missing {...report} />
      <Panel
        title={`Last readiness report of ${from}`}
        description={findingsAt !== undefined && reported}
      >
        {findings.length > 0 ? <Findings findings={findings} only={region} /> : withoutFindings}
      </Panel>
    </SpaceBetween>
  );
}

function Plan({
  plan,
  scope,
  children,
}: {
  readonly plan: Moved;
  readonly scope: string;
  readonly children: ReactNode;
}): ReactNode {
  const { to, secrets = 0, waiting, failover } = plan;
  const isPartial = isPartlyCounted(plan);
  return (
    <Panel title="Plan">
      <SpaceBetween size="l">
        <Properties
          columns={3}
          of={{
            "New primary region": to.join(", "),
            Scope: scope,
            "Secrets that move": `${isPartial ? "At least " : ""}${secrets.toLocaleString("en")}`,
            "Proposals that are cancelled": failover
              ? `Those that are pending in ${failover.from}`
              : (plan.cancelledProposals ?? []).join(", ") || "None",
          }}
        />
        {secrets === 0 && !isPartial && nothing}
        {waiting.length > 0 && (
          <Alert header="The move first waits for the replicas of these secrets">
            {waiting.join(", ")}
          </Alert>
        )}
        <Problems {...plan} />
        {failover === undefined ? (
          <div>
            Reads continue. Writes pause for some seconds, and each secret moves once its replica is
            complete.
          </div>
        ) : (
          <Alert type="warning" header="Writes can be lost">
            Writes that {failover.from} has not replicated are missing here. If it is still running,
            it accepts writes until it learns of the failover, and then retains them as unreplicated
            writes.
          </Alert>
        )}
        {children}
      </SpaceBetween>
    </Panel>
  );
}
