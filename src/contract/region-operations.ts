// The operations on the regions of a fleet. AWS has nothing like them: they are ours, and only gRPC
// has them.
import { secretBinary } from "./member-shapes.ts";
import { operation } from "./operation.ts";
import {
  boolean,
  integer,
  listOf,
  optional,
  required,
  structure,
  text,
  timestamp,
} from "./shape.ts";

const region = text({ min: 1, max: 64, pattern: "[a-z0-9](?:[a-z0-9-]{0,62}[a-z0-9])?" });
const prefix = text({ max: 512 });
const names = listOf(text());

/** What every takeover is told, and what it comes to. */
const scope = {
  prefix: optional(prefix),
  dryRun: optional(boolean),
  name: optional(text({ min: 1, max: 512 })),
} as const;

const listRegions = operation(
  "lead",
  {},
  {
    region: optional(region),
    clusterId: optional(text()),
    regions: optional(
      listOf(
        structure({
          region: optional(region),
          clusterId: optional(text()),
          addresses: optional(listOf(text())),
          knownSince: optional(timestamp),
          heardAt: optional(timestamp),
          trouble: optional(text()),
          owed: optional(integer()),
          behindSince: optional(timestamp),
          changes: optional(integer()),
          behindSeconds: optional(integer()),
          failed: optional(integer()),
          failedSecrets: optional(names),
          hasOrphans: optional(boolean),
        }),
      ),
    ),
    orphans: optional(integer()),
    identityHome: optional(region),
    replacedIdentities: optional(names),
    identityRegions: optional(listOf(region)),
  },
);

const inviteRegion = operation(
  "write",
  { lifetimeSeconds: optional(integer({ min: 60, max: 604_800 })) },
  { ticket: optional(text({ sensitive: true })), expiresAt: optional(timestamp) },
);

const joinRegion = operation(
  "write",
  { ticket: required(text({ min: 1, max: 8_192, sensitive: true })) },
  { region: optional(region), clusterId: optional(text()) },
);

const forgetRegion = operation(
  "write",
  { region: required(region), dryRun: optional(boolean) },
  { secrets: optional(integer()) },
);

const compareRegion = operation(
  "write",
  { region: required(region), decide: optional(boolean) },
  { repaired: optional(integer()), stranded: optional(names), undecided: optional(names) },
);

const shareIdentities = operation("write", { region: required(region) }, {});

const followIdentities = operation(
  "write",
  { region: required(region), force: optional(boolean) },
  {},
);

const ruleTags = listOf(
  structure({ key: required(text({ min: 1, max: 128 })), value: optional(text({ max: 256 })) }),
  { max: 10 },
);
const rule = { to: required(region), prefix: optional(prefix), tags: optional(ruleTags) } as const;

const protectRegion = operation("write", rule, { added: optional(boolean) });

const unprotectRegion = operation("write", rule, { removed: optional(boolean) });

const listProtection = operation(
  "read",
  {},
  {
    rules: optional(listOf(structure({ ...rule, createdAt: optional(timestamp) }))),
    standsInFor: optional(listOf(region)),
  },
);

const findings = listOf(
  structure({
    kind: optional(text()),
    count: optional(integer()),
    summary: optional(text()),
    examples: optional(names),
    fixes: optional(listOf(structure({ region: optional(region), command: optional(text()) }))),
  }),
);

const checkReadiness = operation(
  "lead",
  { to: required(region), maxLagSeconds: optional(integer({ min: 0, max: 604_800 })) },
  {
    region: optional(region),
    to: optional(region),
    ready: optional(boolean),
    findings: optional(findings),
    secrets: optional(integer()),
    inSync: optional(integer()),
    ruleSecrets: optional(integer()),
    ruleInSync: optional(integer()),
    ruleFailed: optional(integer()),
  },
);

const setStandIn = operation("write", { region: required(region), enabled: required(boolean) }, {});

const switchOver = operation(
  "write",
  { to: required(region), ...scope },
  {
    secrets: optional(integer()),
    waiting: optional(names),
    complete: optional(boolean),
  },
);

const failOver = operation(
  "write",
  { from: optional(region), ...scope },
  {
    region: optional(region),
    from: optional(region),
    secrets: optional(integer()),
    complete: optional(boolean),
    heardAt: optional(timestamp),
    announced: optional(names),
    findings: optional(findings),
    findingsAt: optional(timestamp),
  },
);

const failBack = operation("write", scope, {
  to: optional(listOf(region)),
  secrets: optional(integer()),
  waiting: optional(names),
  complete: optional(boolean),
});

const orphanId = text({ min: 1, max: 2_048 });

const listOrphans = operation(
  "read",
  { prefix: optional(prefix), after: optional(orphanId) },
  {
    orphans: optional(
      listOf(
        structure({
          id: optional(orphanId),
          name: optional(text()),
          versionId: optional(text()),
          writtenIn: optional(region),
          writtenAt: optional(timestamp),
          labels: optional(listOf(text())),
        }),
      ),
    ),
    next: optional(orphanId),
  },
);

const getOrphan = operation(
  "read",
  { id: required(orphanId) },
  {
    name: optional(text()),
    versionId: optional(text()),
    secretString: optional(text({ sensitive: true })),
    secretBinary: optional(secretBinary),
    description: optional(text()),
    labels: optional(listOf(text())),
    tags: optional(listOf(text())),
    resourcePolicy: optional(text()),
  },
);

const adoptOrphan = operation(
  "write",
  {
    id: required(orphanId),
    label: optional(text({ min: 1, max: 256 })),
    dryRun: optional(boolean),
  },
  { name: optional(text()), versionId: optional(text()) },
);

const discardOrphan = operation("write", { id: required(orphanId), dryRun: optional(boolean) }, {});

export const regionOperations = {
  ListRegions: listRegions,
  InviteRegion: inviteRegion,
  JoinRegion: joinRegion,
  ForgetRegion: forgetRegion,
  CompareRegion: compareRegion,
  ShareIdentities: shareIdentities,
  FollowIdentities: followIdentities,
  ProtectRegion: protectRegion,
  UnprotectRegion: unprotectRegion,
  ListProtection: listProtection,
  CheckReadiness: checkReadiness,
  SetStandIn: setStandIn,
  SwitchOver: switchOver,
  FailOver: failOver,
  FailBack: failBack,
  ListOrphans: listOrphans,
  GetOrphan: getOrphan,
  AdoptOrphan: adoptOrphan,
  DiscardOrphan: discardOrphan,
} as const;
