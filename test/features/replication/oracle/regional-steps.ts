// The steps that change regional state. No other region receives it, so most of them show only that
// they work wherever the applications are, and that they disturb nothing else.
import {
  ConsoleCredentials,
  consoleHandlers,
} from "../../../../src/features/sign-in/console-credentials.ts";
import { sightingOf } from "../../../../src/core/services/authorization/sightings.ts";
import { Dispatcher } from "../../../../src/core/services/dispatch/dispatcher.ts";
import { administrator } from "../../../core/services/service-node.ts";
import { from, to } from "../protected-fleet.ts";
import { webhookName } from "./events.ts";
import type { Step, StepContext, StepMakers } from "./workload.ts";
import { serviceHandlers } from "../../../support/service-handlers.ts";

function step(text: string, run: Step["run"], needs?: "healthy"): () => Step {
  return () => ({ text, changes: [], run, ...(needs && { needs }) });
}

async function signInAndOut({
  region: { parts, service },
}: StepContext): Promise<string | undefined> {
  const settings = {
    enabled: true,
    url: "",
    idleMs: 1e7,
    lifetimeMs: 1e7,
    administrator: undefined,
  };
  const credentials = new ConsoleCredentials(parts, settings);
  const cookie = { kind: "session", ...credentials.issue("session", administrator) } as const;
  const principal = credentials.principalOf(cookie);
  if (principal === undefined) return "not signed in";
  const caller = { ...service.caller({ deadlineMs: Infinity }), principal };
  await new Dispatcher(parts, consoleHandlers(credentials)).call("EndConsoleSession", caller, {});
  return credentials.principalOf(cookie) && "still signed in";
}

/** Each region has a person of its own, who claims the same address as the other's. */
async function recordSignIn({ region: { parts, service } }: StepContext): Promise<void> {
  const person = { issuer: "id.invalid", subject: parts.identity.region, name: "one@example.com" };
  const signIn = { at: parts.clock.now(), principal: "role/sso", groups: [] };
  const people = [JSON.stringify(sightingOf(person, "signOn", signIn))];
  const node = service.caller({ deadlineMs: Infinity });
  await new Dispatcher(parts, serviceHandlers).call("NotePeople", node, { people });
}

/** What a node does every few seconds. It rewrites the secrets that were read. */
async function reportUsage({ region, client }: StepContext): Promise<void> {
  const { parts, service } = region;
  await client.batchGetSecretValue({ filters: [{ key: "name", values: ["app/"] }] });
  const node = service.caller({ deadlineMs: Infinity });
  const dispatcher = new Dispatcher(parts, serviceHandlers);
  parts.callCounts.closeBatch();
  const [reads, calls] = [parts.accessNotes.batch(100), parts.callCounts.batch()];
  if (reads !== undefined) await dispatcher.call("NoteAccesses", node, reads);
  if (calls !== undefined) await dispatcher.call("NoteUsage", node, calls);
}

async function discardOrphans({ client }: StepContext): Promise<void> {
  const { orphans } = await client.listOrphans({});
  for (const { id = "" } of orphans) await client.discardOrphan({ id });
}

export const proposeAndWithdraw = step("Propose a change, and withdraw it", async ({ client }) => {
  const changes = [
    { name: "app/proposed/KEY", action: "create", versions: [{ secretString: "a" }] },
  ];
  const { proposal } = await client.createProposal({
    folder: "app/proposed/",
    reason: "A test",
    changes,
  });
  await client.withdrawProposal({ proposalId: proposal?.proposalId ?? "" });
});

export const regionalSteps = {
  proposals: [proposeAndWithdraw],
  orphans: [step("Discard every orphan", discardOrphans, "healthy")],
  // Every run also delivers the events of its steps.
  webhooks: [step("TestWebhook", ({ client }) => client.testWebhook({ name: webhookName }))],
  webhookStates: [
    step("DescribeWebhook", ({ client }) => client.describeWebhook({ name: webhookName })),
  ],
  // Readiness compares the regions' host names.
  settings: [
    ({ chance }) => {
      const [region, name] = [chance.pick([from, to]), chance.pick(["a.invalid", "b.invalid"])];
      return step(`Set the host name of ${region} to ${name}`, async ({ operator }) => {
        operator.configure(region, { hostNames: [name], certifiedNames: [name] });
      })();
    },
  ],
  backups: [
    step(
      "Take a backup",
      async ({ operator }) => {
        operator.backUp();
      },
      "healthy",
    ),
  ],
  followUps: [
    step("Dismiss the follow-up of a restore", ({ client }) =>
      client.dismissFollowUp({ id: "restore" }),
    ),
  ],
  signIns: [step("Sign in to the console, and out", signInAndOut)],
  people: [step("Record a sign-in", recordSignIn)],
  usage: [step("Read the secrets, and report the usage", reportUsage)],
  cluster: [
    step("Elect another leader", ({ operator }) => operator.changeLeader()),
    step("Link the regions again", ({ operator }) => operator.link(), "healthy"),
  ],
} satisfies Readonly<Record<string, StepMakers>>;
