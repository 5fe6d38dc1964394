// One ordinary use of each command, for the tests that walk the table of commands.
// They run in this order, in the first of two linked regions. FILES is a folder of sample files,
// and VERCEL is the URL of a stand-in for that service.
import type { CommandPath } from "../../../src/contract/commands/remedy.ts";
import { freePort } from "../../support/private-server.ts";

export interface Use {
  /** What follows the command's name. Together, they give every parameter that takes a name. */
  readonly lines: readonly string[];
  /** Whole command lines that prepare it. */
  readonly before?: readonly string[];
  /** Why it cannot succeed here. Its mistyped names are still tried. */
  readonly cannotSucceed?: string;
  /** Why running it again changes something again. */
  readonly repeats?: string;
  /** By flag or placeholder: why a name that matches nothing is accepted, or gets no near match. */
  readonly unmatched?: Readonly<Record<string, string>>;
}

/** A string says why a command that takes no name of the region is not run here. */
type Row = Use | string;

function use(lines: string | string[], more: Omit<Use, "lines"> = {}): Use {
  return { lines: [lines].flat(), ...more };
}

const secret = (name: string): string => `secret create ${name} --value-file FILES/value`;
const future = "it also applies to secrets that do not exist yet";
const inJob = "it works only in a job, where github-env.test.ts tries it";
const emptyList = "it filters a list, and an empty list is the answer";
const credential = { repeats: "each call issues a credential that is shown once" };
const ownProcess = "it starts a process of its own; the tests of that process cover it";
const onMachine = "it works on a node's files or socket";
const onProfiles = "it works on the profiles of the user";
const inBackup = "the name is looked up in a backup, not in the region";
const latestWins = { repeats: "it counts the calls, so that the latest wins between regions" };
const readsInput = {
  cannotSucceed: "it reads standard input",
  unmatched: { "kms-key": "it reads standard input first; the tests of encryption mistype a key" },
};
const noDatabase = { cannotSucceed: "it needs a database" };
const inline = { unmatched: { policy: "an inline policy is in no list, and has no ARN" } };
const oneNode = { cannotSucceed: "the region has one node" };
const unknownId = { cannotSucceed: "there is nothing with this ID" };
const selection = { "--only": future, "--except": future };
const unknownChange = { ...unknownId, unmatched: { variable: "it is looked up in the change" } };
const resuming = { repeats: "each call records when it resumed the sync", unmatched: selection };
const noPerson = { cannotSucceed: "nobody has signed in through a provider" };

export const uses: Readonly<Record<CommandPath, Row>> = {
  setup: "it writes to the current folder, and a new application has no secrets yet",
  import: use(
    [
      "FILES/app.env -e shop/dev/ --yes",
      "FILES/app.env --prefix in/ --kms-key alias/payments --yes",
    ],
    {
      unmatched: { "--environment": future, "--prefix": future },
    },
  ),
  run: use([
    "-e shop/dev/ -- true",
    "--no-project --from shop/json -- true",
    "--no-project --from-prefix shop/dev/ -- true",
  ]),
  list: use("-e shop/dev/"),
  get: use("PORT -e shop/dev/"),
  set: use("LEVEL=debug -e shop/dev/ --yes", { unmatched: { "--environment": future } }),
  rename: use("PORT HTTP_PORT -e shop/dev/ --dry-run"),
  unset: use("LEVEL -e shop/dev/ --yes"),
  history: use(["PORT -e shop/dev/", "-e shop/dev/"]),
  undo: use(["00000000 PORT -e shop/dev/", "00000000 --secret shop/plain"], unknownChange),
  edit: use("-e shop/dev/", {
    cannotSucceed: "it needs an editor",
    unmatched: { "--environment": future },
  }),
  diff: use("shop/dev/ shop/stage/", {
    before: [secret("shop/stage/PORT")],
    unmatched: { left: "the other side's secrets are the difference", right: "the same" },
  }),
  promote: use("shop/dev/ shop/stage/ API_KEY --yes"),
  "proposal list": use(["--all", "-e shop/dev/"], {
    before: ["set LEVEL=warn -e shop/dev/ --propose --reason why"],
    unmatched: { "--environment": emptyList },
  }),
  "proposal show": use("0000000000000000", unknownId),
  "proposal approve": use("0000000000000000", unknownId),
  "proposal reject": use("0000000000000000", unknownId),
  "proposal withdraw": use("0000000000000000", unknownId),
  export: use(
    ["- -e shop/dev/", "- --from shop/json --format json", "- --prefix shop/dev/ --format json"],
    { unmatched: { "--only": inJob, "--except": inJob } },
  ),
  "env create": use(
    [
      "shop/preview/ --include shop/dev/ --use shop/json --allow NODE_OPTIONS",
      "shop/twin/ --like shop/pattern/ --yes",
    ],
    {
      before: [secret("shop/pattern/PORT"), "env create shop/pattern/ --yes"],
      unmatched: { environment: "it is new", "--use": future, "--allow": future },
    },
  ),
  "env list": use("shop/", { unmatched: { prefix: emptyList } }),
  "env show": use("shop/preview/", { before: [secret("shop/preview/OWN")] }),
  "env update": use(
    [
      "shop/preview/ --remove-include shop/dev/ --remove-use shop/json --remove-allow NODE_OPTIONS",
      "shop/preview/ --include shop/stage/ --use shop/json --offline 7d --yes",
    ],
    { unmatched: { "--use": future, "--allow": future, "--remove-allow": "it is in no list" } },
  ),
  "env delete": use("shop/preview/ --yes"),
  retire: use("shop/ended/ --yes", { before: [secret("shop/ended/OWN")] }),

  "secret create": use(
    "shop/new --value-file FILES/value --kms-key alias/payments --replica eu-west-1",
    {
      unmatched: {
        "--replica": "as on AWS, the secret is created, and the replica is shown as failed",
      },
    },
  ),
  "secret get": use("shop/json"),
  "secret set": use("shop/json port=5432", { unmatched: { secret: "it creates the secret" } }),
  "secret edit": use("shop/json", { cannotSucceed: "it needs an editor" }),
  "secret put": use("shop/plain --value-file FILES/value", {
    repeats: "as on AWS, each call adds a version",
  }),
  "secret update": use("shop/plain --tag team=shop --kms-key alias/payments"),
  "secret show": use("shop/plain"),
  "secret list": use("shop/", { unmatched: { prefix: `${emptyList}; a near match is a warning` } }),
  "secret batch-get": use("shop/plain", { unmatched: { secret: "it is a row of Errors" } }),
  "secret watch": use([], { unmatched: { "--prefix": future } }),
  "secret versions": use("shop/plain"),
  "secret move-label": use("shop/plain OLD --to 00000000-0000-0000-0000-000000000000", unknownId),
  "secret delete": use(["shop/old", "shop/older --permanently"], {
    before: [secret("shop/old"), secret("shop/older")],
  }),
  "secret restore": use("shop/old"),
  "secret history": use("shop/plain"),
  "secret rollback": use("shop/json --yes", {
    repeats: "it goes back to the last value that differs",
  }),
  "secret readers": use("shop/json"),
  "secret policy show": use("shop/plain"),
  "secret policy put": use("shop/plain --file FILES/resource.json"),
  "secret policy delete": use("shop/plain"),
  "secret rotate": use("shop/rotated --function rotate-db --every 30 --later --force", {
    before: [secret("shop/rotated")],
    repeats: "as on AWS, each call starts a test of the rotation",
  }),
  "secret replicate": use("shop/shared eu-west-1", { before: [secret("shop/shared")] }),
  "secret remove-regions": use("shop/new eu-west-1"),
  "secret stop-replication": use("shop/shared", { cannotSucceed: "this is the primary region" }),
  apply: use("FILES/changes.yaml --yes", {
    repeats: "it needs no right to read, so it cannot compare values",
  }),
  copy: use("shop/dev/ shop/copy/ --kms-key alias/payments --yes"),
  restore: use(["--prefix shop/dev/ --at 0s --yes", "-e shop/dev/ --at 0s --yes"]),
  scan: use(["FILES/resource.json --secret shop/plain", "FILES/resource.json --prefix shop/dev/"]),

  "rotation setup": use(
    "DATABASE_URL -e shop/db/ --superuser shop/json --same-server DATABASE_URL --dry-run",
    {
      ...noDatabase,
      before: [
        `set DATABASE_URL=postgres://app:a-password@127.0.0.1:${await freePort()}/shop -e shop/db/ --force`,
      ],
    },
  ),
  "rotation list": use(""),
  "rotation show": use("shop/rotated"),
  "rotation preview": use("shop/rotated"),
  "rotation check": use("shop/rotated --function rotate-db", {
    cannotSucceed: "no function responds",
  }),
  "rotation retry": use("shop/plain", { cannotSucceed: "the secret is not rotated" }),
  "rotation cancel": use("shop/rotated"),
  "rotation abandon": use("shop/plain", { cannotSucceed: "the secret is not rotated" }),
  "rotation function create": use("rotate-other --url https://127.0.0.1:1/"),
  "rotation function list": use(""),
  "rotation function delete": use("rotate-other"),
  "lease create": use("shop/orders --superuser shop/json --role orders", noDatabase),
  "lease update": use("shop/plain --superuser shop/json", {
    ...noDatabase,
    unmatched: { "--superuser": "it is read only for a leased secret" },
  }),
  "lease list": use("shop/plain", noDatabase),
  "lease revoke": use("--secret shop/plain --principal user/alice", {
    ...noDatabase,
    unmatched: { "--principal": "a deleted user may still have a login; without one, it fails" },
  }),
  console: use("--print-url", credential),
  "random-password": use(""),
  inject: use("FILES/value -e shop/dev/"),
  agent: ownProcess,
  login: onProfiles,
  logout: onProfiles,
  "profile list": onProfiles,
  "profile use": onProfiles,
  "profile delete": onProfiles,
  completion: use("bash"),

  "access grant": use("user/alice read shop/", { unmatched: { prefix: future } }),
  "access revoke": use("group/payments shop/", {
    before: ["access grant group/payments list shop/"],
  }),
  "access grants": use("user/alice --prefix shop/", { unmatched: { "--prefix": emptyList } }),
  "access approval set": use(
    "shop/ --level write --approvers group/payments --requesters user/alice --break-glass role/deployer",
    { unmatched: { prefix: future } },
  ),
  "access approval list": use("--prefix shop/", { unmatched: { "--prefix": emptyList } }),
  "access approval delete": use("shop/ --level write"),
  "access request": use("write shop/ --for 1h --reason why", {
    cannotSucceed: "no rule names the administrator",
    unmatched: { prefix: "the requester may not list the folders" },
  }),
  "access requests": use("--requester user/alice"),
  "access approve": use("0000000000000000000000000", unknownId),
  "access reject": use("0000000000000000000000000", unknownId),
  "access end": use("0000000000000000000000000", unknownId),
  "access aws-credentials": use("", credential),
  "access whoami": use(""),
  "access people": use("company:person/dana@example.com", {
    ...noPerson,
    unmatched: { person: "there is nobody to be near to" },
  }),
  "access who-can": use("shop/plain"),
  "access offboard": use("user/leaver", {
    before: ["access create user/leaver"],
    repeats: "each call ends the sessions that began before it",
  }),
  "access reinstate": use("user/leaver"),
  "access suggest": use("user/alice"),
  "access list": use(""),
  "access create": use(["role/shop --policy reader --boundary reader", "group/support"]),
  "access show": use(["role/shop", "group/support"]),
  "access update": use("role/deployer --boundary reader --trust FILES/trust.json"),
  "access disable": use("role/shop"),
  "access enable": use("role/shop"),
  "access end-sessions": use("role/shop", {
    repeats: "each call ends the sessions that began before it",
  }),
  "access delete": use(["user/leaver", "group/support"]),
  "access group add": use("payments user/alice"),
  "access group remove": use("payments user/alice"),
  "access key create": use("user/alice", credential),
  "access token create": use("user/alice", credential),
  "access token list": use("user/alice"),
  "access token disable": use("user/alice 0000000000000000", unknownId),
  "access token enable": use("user/alice 0000000000000000", unknownId),
  "access token delete": use("user/alice 0000000000000000", unknownId),
  "access assume-role": use("deployer --policy-arn reader"),
  "access provider put": use([
    "github --issuer https://127.0.0.1:2 --audience holdfast",
    "company --issuer https://127.0.0.1:3 --audience holdfast --sso --client-secret-file FILES/value",
  ]),
  "access provider show": use("github"),
  "access provider update": use("github --add-audience other"),
  "access reassign": use("--provider github --dry-run", {
    unmatched: { person: "there is nobody to be near to" },
  }),
  "access provider list": use(""),
  "access provider bind": use("github role/deployer --claim sub=deploy"),
  "access provider unbind": use("github role/deployer --id 00000000000000000000", unknownId),
  "access provider delete": use("github"),
  "access policy put": use([
    "writer --file FILES/policy.json",
    "own --file FILES/policy.json --of user/alice",
  ]),
  "access policy lint": use("FILES/policy.json"),
  "access policy list": use(""),
  "access policy show": use(["writer", "own --of user/alice"], inline),
  "access policy attach": use("writer user/alice"),
  "access policy detach": use("writer user/alice"),
  "access policy tag": use("writer --tag team=shop"),
  "access policy holders": use("writer"),
  "access policy version add": use("writer --file FILES/policy.json", { repeats: "it adds one" }),
  "access policy version show": use("writer v1"),
  "access policy version use": use("writer v1"),
  "access policy version delete": use("writer v2"),
  "access policy delete": use(["writer", "own --of user/alice"], inline),
  "access explain": use("us-east-1-n1/0000000000000000", unknownId),
  "access can": use("user/alice secretsmanager:GetSecretValue shop/plain"),
  "access test": use("FILES/access.yaml"),
  "service create": use("postgres role/deployer --function rotate-db"),
  "service list": use(""),
  "service release": use("shop/plain"),
  "service delete": use("postgres"),

  "key create": use("--alias alias/orders"),
  "key list": use(""),
  "key show": use("alias/orders"),
  "key update": use("alias/orders --description orders"),
  "key encrypt": use("alias/orders", readsInput),
  "key decrypt": use("alias/orders", readsInput),
  "key grant": use("alias/orders user/alice decrypt"),
  "key revoke": use("alias/orders user/alice"),
  "key disable": use("alias/orders", latestWins),
  "key enable": use("alias/orders", latestWins),
  "key rotate": use("alias/orders --every 365"),
  "key alias create": use("alias/other alias/orders"),
  "key alias move": use("alias/other alias/payments"),
  "key alias delete": use("alias/other"),
  "key policy show": use("alias/orders"),
  "key policy put": use("alias/orders --file FILES/key.json"),
  "key delete": use("alias/orders"),
  "key restore": use("alias/orders"),
  "audit search": use("--secret-name shop/plain", {
    unmatched: { "--secret-name": "the records of a deleted secret are still found" },
  }),
  "audit tail": onMachine,
  "audit verify": onMachine,
  "audit heads": use(""),

  "server dev": ownProcess,
  "server init": ownProcess,
  "server join": ownProcess,
  "server auto": ownProcess,
  "server restore": ownProcess,
  "server run": ownProcess,
  status: use(""),
  doctor: use("--dismiss undone", unknownId),
  "token create": use("deploy -e shop/", { unmatched: { "--environment": future } }),
  "token list": use("-e shop/", { unmatched: { "--environment": emptyList } }),
  "token renew": use("deploy -e shop/", credential),
  "token revoke": use("deploy -e shop/"),
  "sync allow": use("vercel:acme --url VERCEL --trust FILES/vercel.crt"),
  "sync create": use(
    "web -e shop/synced/ --to vercel:acme/shop/production --url VERCEL --credential-file FILES/vercel-token --only PORT --yes",
    {
      before: [secret("shop/synced/PORT"), "env create shop/synced/ --yes"],
      repeats: "each call stores the credential that it is given",
      unmatched: selection,
    },
  ),
  "sync list": use("-e shop/synced/", { unmatched: { "--environment": emptyList } }),
  "sync show": use("web -e shop/synced/"),
  "sync run": use("web -e shop/synced/"),
  "sync update": use("web -e shop/synced/ --except LEVEL --yes --force", resuming),
  "sync pause": use("web -e shop/synced/"),
  "sync resume": use("web -e shop/synced/ --yes", { repeats: resuming.repeats }),
  "sync delete": use("web -e shop/synced/ --yes"),
  "sync disallow": use("vercel:acme --url VERCEL"),
  "webhook create": use(
    [
      "deploys --url https://127.0.0.1:1/ --prefix shop/",
      "own --url https://127.0.0.1:1/ -e shop/dev/",
    ],
    {
      unmatched: { "--prefix": future, "--environment": future },
    },
  ),
  "webhook list": use(""),
  "webhook show": use("deploys"),
  "webhook test": use("deploys", { cannotSucceed: "no receiver responds" }),
  "webhook delete": use("deploys"),
  usage: use(""),
  "cluster init": onMachine,
  "cluster members": use(""),
  "cluster wait": use(""),
  "cluster add": use("", credential),
  "cluster promote": use("us-east-1-n1", oneNode),
  "cluster replace": use("us-east-1-n1 us-east-1-n1", oneNode),
  "cluster tokens": use(""),
  "cluster revoke-token": use("0000000000000000", unknownId),
  "cluster remove": use("us-east-1-n1 --yes", oneNode),
  "cluster transfer": use("us-east-1-n1"),
  "cluster rotate-ca": use(["status", "prepare --skip-region eu-west-1"]),
  "cluster inspect": onMachine,
  "cluster force-new-cluster": onMachine,
  "cluster reinstate": onMachine,
  "cluster move-keys": onMachine,
  "cluster resume": use("--yes"),
  "cluster exposed": use("", { cannotSucceed: "the keys were never replaced" }),
  "cluster credentials": onMachine,
  "cluster make-administrator": onMachine,
  unseal: onMachine,
  seal: onMachine,
  rekey: onMachine,
  "backup create": onMachine,
  "backup verify": onMachine,
  "backup restore": onMachine,
  "backup list": use([], { unmatched: { "--prefix": emptyList } }),
  "backup extract": use([], { unmatched: { secret: inBackup } }),
  "backup restore-secret": use([], { unmatched: { secret: inBackup, "--kms-key": inBackup } }),

  "region status": use(""),
  "region invite": use("", credential),
  "region join": use("hfr_x", unknownId),
  "region protect": use("--to eu-west-1 --prefix shop/dev/", { unmatched: { "--prefix": future } }),
  "region rules": use(""),
  "region readiness": use("--to eu-west-1", { cannotSucceed: "some secrets have no replica" }),
  "region stand-in enable": use("eu-west-1"),
  "region stand-in disable": use("eu-west-1"),
  "region compare": use("eu-west-1"),
  "region switchover": use([
    "--to eu-west-1 --secret shop/shared --yes --force",
    "--to eu-west-1 --prefix shop/dev/ --dry-run",
  ]),
  "region failover": use(
    [
      "--to us-east-1 --from eu-west-1 --secret shop/shared --yes",
      "--to us-east-1 --prefix shop/dev/ --dry-run",
    ],
    { unmatched: { "--to": "it is looked for among the endpoints, and the error lists those" } },
  ),
  "region failback": use(["--secret shop/shared --yes", "--prefix shop/dev/ --dry-run"]),
  "region unprotect": use("--to eu-west-1 --prefix shop/dev/ --yes --force"),
  "region forget": use("eu-west-1 --dry-run"),
  "region identities show": use(""),
  "region identities share": use("eu-west-1"),
  "region identities follow": use("eu-west-1 --yes", { cannotSucceed: "this region manages them" }),
  "region orphans list": use("--prefix shop/", { unmatched: { "--prefix": emptyList } }),
  "region orphans show": use("none", unknownId),
  "region orphans adopt": use("none", unknownId),
  "region orphans delete": use("none", unknownId),
};
