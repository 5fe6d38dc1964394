// The table of hazards. A hazard is an effect that Holdfast can foresee and that the caller has not
// asked for: a program stops or gets a dead or empty value, a value is lost, or access is wider or
// lasts longer than the command says. consent.ts decides whether such a change may go on.
//
// A message says what would happen, and where. A remedy gives the safe way to go on, and leaves out
// --force and --override-protection, which the refusal adds. The manual shows each row's example.
import { commandLine, quotedCommand } from "./commands/remedy.ts";

interface HazardRow<Facts> {
  readonly example: Facts;
  readonly message: (facts: Facts) => string;
  readonly remedy: (facts: Facts) => string;
  /** The server rejects such a request too, unless the request says that the caller accepts it. */
  readonly isEnforced?: true;
}

function row<Facts>(
  example: Facts,
  message: (facts: Facts) => string,
  remedy: string | ((facts: Facts) => string),
): HazardRow<Facts> {
  return { example, message, remedy: typeof remedy === "string" ? () => remedy : remedy };
}

/** Declares a hazard that the server enforces. If an error has the same code, it is this hazard. */
function enforced(example: string, remedy: string): HazardRow<{ readonly message: string }> {
  return { ...row({ message: example }, ({ message }) => message, remedy), isEnforced: true };
}

export const hazardTable = {
  // Variables and environments.
  environments_broken: enforced(
    "shop/dev/ would no longer resolve: DB_URL refers to shop/dev/DB_HOST, which would not exist.",
    "Correct that first, or in the same change.",
  ),
  environment_protected: enforced(
    "shop/prod/ is protected, and API_KEY would be removed.",
    "Check that its programs can cope with that.",
  ),
  review_would_end: row(
    { environment: "shop/prod/" },
    ({ environment }) =>
      `${environment} requires a review without an end, and would require none after that time.`,
    "To keep the review, leave out --for.",
  ),
  reader_locked_out: {
    ...row(
      {
        environment: "shop/dev/",
        readers: "user/ann will",
        needed: "shared/",
        share: quotedCommand("access grant", "user/ann", "read", "shared/"),
      },
      ({ environment, readers, needed }) =>
        `In ${environment}, ${readers} be locked out unless they can also read ${needed}.`,
      ({ share }) => `If they should see it, first run ${share}.`,
    ),
    isEnforced: true,
  },
  value_emptied: row(
    { name: "API_KEY", environment: "shop/dev/" },
    ({ name, environment }) => `In ${environment}, ${name} would become empty.`,
    "Check where the new value comes from, or leave that variable out.",
  ),
  name_looks_secret: row(
    { start: "c2Vj" },
    ({ start }) =>
      `The name that begins with ${start} looks like a credential, and every list would show it.`,
    "Give that value a name, as in API_TOKEN=VALUE.",
  ),
  setting_mistyped: row(
    { name: "PORT", environment: "shop/dev/", kind: "number" },
    ({ name, environment, kind }) => `In ${environment}, ${name} would no longer be a ${kind}.`,
    "Check the new value.",
  ),
  file_name_stored: row(
    { name: "SIGNING_KEY", command: quotedCommand("set", "SIGNING_KEY") },
    ({ name }) => `${name} would get the name of a file after an @, and not that file's content.`,
    ({ command }) => `Run ${command} with the file on standard input.`,
  ),
  inherited_value_replaced: row(
    { name: "SESSION_KEY", environment: "shop/qa/" },
    ({ name, environment }) =>
      `${environment} inherits ${name}, and would get a new value of its own.`,
    "To keep the inherited value, add --existing skip.",
  ),
  login_link_cut: row(
    { name: "DB_URL", environment: "shop/dev/", login: "shop/dev/db" },
    ({ name, environment, login }) =>
      `In ${environment}, ${name} would no longer follow the rotated ${login}, and would miss its next password.`,
    ({ login }) => `Keep the reference, as in {{holdfast:${login}#password}}.`,
  ),
  login_sent_elsewhere: row(
    {
      environment: "shop/qa/",
      problem: "DB_URL takes its password from shop/dev/db, but connects to another address",
    },
    ({ environment, problem }) => `In ${environment}, ${problem}.`,
    "If that is another database, give the variable a login of its own.",
  ),
  override_left_behind: row(
    { name: "DB_HOST", environment: "shop/previews/12/", added: "PGHOST" },
    ({ name, environment, added }) =>
      `In ${environment}, the override of ${name} would stay behind, and ${added} would get the inherited value.`,
    ({ added }) => `First set ${added} there. A rename with --all renames the override too.`,
  ),
  rename_incomplete: row(
    { application: "shop/" },
    ({ application }) =>
      `You may not see all of ${application}, so some environments may keep the old name.`,
    "Ask a lead of the application, or rename it in one environment with -e.",
  ),
  sync_selection_crossed: row(
    {
      sync: "The sync web of shop/dev/",
      outcome: "would copy DB_PASS, although it leaves out a variable that this change removes",
    },
    ({ sync, outcome }) => `${sync} ${outcome}.`,
    `Its owner first repeats the list of --only or --except in ${quotedCommand("sync update")}, with the new name added.`,
  ),
  folder_unknown: row(
    { folder: "shop/prdo/", others: "shop/dev/, shop/prod/" },
    ({ folder, others }) =>
      `${folder} does not exist, and would be a new environment beside ${others}.`,
    ({ folder }) => `Check the name, or first run ${quotedCommand("env create", folder)}.`,
  ),
  subfolder_included: row(
    { environment: "shop/dev/", source: "shared/", subfolders: "shared/prod/" },
    ({ environment, source, subfolders }) =>
      `With ${source}, ${environment} would also get the secrets of ${subfolders}.`,
    `Include the subfolder that you mean, or first make each an environment with ${quotedCommand("env create", "FOLDER")}.`,
  ),
  variables_taken_away: row(
    { folder: "shop/dev/worker/", losers: "shop/dev/", secrets: "shop/dev/worker/QUEUE" },
    ({ folder, losers, secrets }) =>
      `Once ${folder} is an environment of its own, ${losers} will no longer get variables from ${secrets}.`,
    "First set there the variables that are still needed.",
  ),
  secret_promoted_unnamed: row(
    { environment: "shop/prod/", names: "STRIPE_KEY" },
    ({ environment, names }) =>
      `${environment} is protected, and would get secrets that you have not named: ${names}.`,
    "Name the variables to promote, or set production's own values first.",
  ),
  older_grant_applies: row(
    {
      name: "shop/dev/TOKEN",
      grant: "read to user/ann",
      revocation: quotedCommand("access revoke", "user/ann", "shop/dev/TOKEN"),
    },
    ({ name, grant }) => `${name} already has a grant, which would apply to the value: ${grant}.`,
    ({ revocation }) => `Choose another name, or first run ${revocation}.`,
  ),

  // Access.
  environment_in_use: row(
    {
      environment: "shop/dev/",
      ended: "the service token deploy",
      first: `run ${quotedCommand("token revoke", "deploy", { environment: "shop/dev/" })}`,
    },
    ({ environment, ended }) =>
      `Deleting ${environment} would end ${ended}, which a restore does not bring back.`,
    ({ first }) => `Once no program needs that, ${first}.`,
  ),
  earlier_token_inherited: row(
    {
      environment: "shop/dev/",
      listing: quotedCommand("token list", { environment: "shop/dev/" }),
    },
    ({ environment }) =>
      `A service token or a sync of an earlier ${environment} would read the new one.`,
    ({ listing }) => `An owner finds it with ${listing}, and revokes it.`,
  ),
  opened_by_share: row(
    {
      environment: "shared/eu/",
      folder: "shop/dev/",
      source: "shared/",
      ending: commandLine("access revoke", "readers/shop/dev/", "shared/"),
    },
    ({ environment, folder, source }) =>
      `The share of ${source} would open ${environment} to the readers of ${folder}.`,
    ({ ending }) => `Choose another folder, or run "${ending}".`,
  ),
  pull_requests_trusted: row(
    { opened: "shop/prod/" },
    ({ opened }) =>
      `Every pull request has that subject, so anyone who can push a branch would reach ${opened} without a review.`,
    "Trust the subject of a branch instead, or give pull requests a folder of previews.",
  ),
  shared_with_previews: row(
    { environment: "shop/prod/" },
    ({ environment }) =>
      `The code of every pull request that has a preview could read the values of ${environment}.`,
    "Let previews include an environment such as staging instead.",
  ),
  binding_without_subject: row(
    { principal: "role/deployer" },
    ({ principal }) =>
      `Without "sub", a GitHub Actions job that a pull request starts could act as ${principal}.`,
    "Bind a claim such as sub=repo:acme@12/shop@34:ref:refs/heads/main.",
  ),
  trusts_stopped: row(
    { provider: "provider/github", tokens: "deploy of shop/prod/" },
    ({ provider, tokens }) =>
      `The service tokens that trust workloads of ${provider} would stop: ${tokens}.`,
    "Give the new issuer, or single sign-on, a provider of its own.",
  ),

  // Rotations, syncs and other dependents.
  secret_needed: row(
    {
      name: "shop/",
      dependent: "billing/prod/db is rotated with the superuser in shop/prod/admin.",
    },
    ({ name, dependent }) => `${name} is still needed. ${dependent}`,
    "First give each dependent what it needs in another way.",
  ),
  rotation_objection: row(
    { secret: "shop/prod/DB_LOGIN", sentence: "job/URL holds a copy of the credential." },
    ({ secret, sentence }) => `There is an objection to rotating ${secret}. ${sentence}`,
    "Remove its cause first.",
  ),
  rotation_unchecked: row(
    { secret: "shop/prod/DB_LOGIN", reason: "The request timed out." },
    ({ secret, reason }) => `The objections to rotating ${secret} could not be checked. ${reason}`,
    ({ secret }) => `Run ${quotedCommand("rotation check", secret)} first.`,
  ),
  sync_stopped: row(
    { sync: "The sync web of shop/prod/", problem: "GitHub does not accept the name GITHUB_ID." },
    ({ sync, problem }) => `${sync} would stop. ${problem}`,
    `Change the variable, or have the sync's owner leave it out with ${quotedCommand("sync update")}.`,
  ),
  sync_ahead: row(
    {},
    () =>
      "The destination may have changes that this region lost in a failover, a restore or a start from an old disk. This plan replaces it.",
    "Check which values are current, and store those first.",
  ),
  sync_left_out_arrives: row(
    { names: "DATABASE_URL" },
    ({ names }) => `With ${names}, the sync may send a secret that it has left out.`,
    "Change that variable, or leave it out. --except replaces the whole list.",
  ),
  sync_secret_public: row(
    { names: "NEXT_PUBLIC_KEY" },
    ({ names }) =>
      `Every browser would get ${names}, and Vercel would store it readably, although it is a secret or refers to one.`,
    "Rename it or leave it out. If it is public, set it and what it refers to with --plain.",
  ),
  sync_unknown_variable: row(
    { names: "DB_PASWORD" },
    ({ names }) => `The sync's environment has no variable ${names}.`,
    "Correct the name in --only or --except, or the sync copies other variables than you intend.",
  ),

  // Secrets, keys, regions and clusters.
  later_change_undone: row(
    { name: "shop/dev/PORT" },
    ({ name }) => `${name} was changed again later, and that change would be undone too.`,
    "See in the history what came later.",
  ),
  rollback_repeated: row(
    { name: "shop/db" },
    ({ name }) =>
      `${name} already has an earlier value again, and this would reverse that rollback.`,
    ({ name }) => `Choose a version from ${quotedCommand("secret history", name)} with --to.`,
  ),
  rotated_login_replaced: row(
    { name: "shop/prod/DB_LOGIN" },
    ({ name }) => `${name} is rotated, and would get a password that its database may reject.`,
    "Leave that secret out.",
  ),
  rotation_not_copied: row(
    { name: "shop/dev/DB_LOGIN" },
    ({ name }) => `${name} is rotated, so its copy would have a dead password after a rotation.`,
    "Leave that secret out with --key, and refer to it instead.",
  ),
  denials_left_behind: row(
    { name: "shop/db", from: "us-east-1" },
    ({ name, from }) =>
      `${name} would get an ARN of this region, to which no Deny that names ${from} applies.`,
    ({ from }) => `To keep its ARN, first run ${quotedCommand("region stand-in enable", from)}.`,
  ),
  file_exists: row(
    { file: "eu.hfb" },
    ({ file }) => `"${file}" exists, and would be replaced.`,
    "Keep a copy under another name.",
  ),
  secret_beside_folder: row(
    { folder: "shop/dev/" },
    ({ folder }) =>
      `${folder} is a folder, and a new secret beside it would change none of its variables.`,
    ({ folder }) =>
      `To set a variable, run ${quotedCommand("set", "NAME=VALUE", { environment: folder })}.`,
  ),
  kms_key_in_use: enforced(
    "The key still encrypts shop/db. Their values would be lost with it.",
    `Run ${quotedCommand("secret update", "SECRET", { kmsKey: "KEY" })} to move a secret.`,
  ),
  kms_key_has_data: enforced(
    "Applications have encrypted data with the key. That data will become unreadable.",
    `Run ${quotedCommand("key show", "KEY")} to see its use.`,
  ),
  key_alias_in_use: row(
    { alias: "alias/sops" },
    ({ alias }) =>
      `Applications use the key of ${alias}, and could no longer decrypt files that name it by this alias.`,
    "Encrypt those files again under another name first.",
  ),
  key_arns_in_use: row(
    { keys: "alias/sops", region: "us-east-1" },
    ({ keys, region }) =>
      `Applications use ${keys}, and could no longer decrypt files that name such a key by its ARN in ${region}.`,
    "Encrypt those files again under an ARN of this region first.",
  ),
  keys_handed_over: row(
    { keys: "alias/sops", source: "us-east-1" },
    ({ keys, source }) =>
      `Applications use ${keys}. The policies, grants and aliases of ${source} would decide who decrypts with such a key.`,
    "Compare the aliases and the access of both regions first.",
  ),
  keys_diverge: row(
    { keys: "alias/sops" },
    ({ keys }) =>
      `Applications use ${keys}. Each region would encrypt with new versions that the others cannot decrypt.`,
    "Give each region's applications a key of their own first.",
  ),
  quorum_at_risk: enforced(
    "Only 2 voters would be left, and with fewer than three the region becomes unavailable when one fails.",
    `Run ${quotedCommand("cluster members")} to see which members are active.`,
  ),
  identities_decided_here: enforced(
    "us-east-1 manages the shared identities; run this command in the region that is to follow.",
    `Run ${quotedCommand("region identities show")} to see which regions follow it.`,
  ),
  replicas_needed: row(
    { what: "shop/prod/", to: "eu-west-1" },
    ({ what, to }) => `Without this rule, ${to} cannot serve all variables of ${what}.`,
    ({ to }) => `Keep those with ${quotedCommand("region protect", { to, prefix: "FOLDER" })}.`,
  ),
  region_not_ready: row(
    { to: "eu-west-1" },
    ({ to }) => `${to} has errors that stop applications.`,
    ({ to }) => `Fix what ${quotedCommand("region readiness", { to })} lists.`,
  ),
  standby_incomplete: row(
    { to: "eu-west-1", from: "us-east-1", secrets: 0 },
    ({ to, from, secrets }) =>
      `${to} would become the active region without a whole copy of ${from}. Secrets that it has: ${secrets}.`,
    ({ from }) =>
      `Bring ${from} back, or restore its backup with ${quotedCommand("server restore")}.`,
  ),
  orphans_changed_since: row(
    { name: "shop/prod/API_KEY" },
    ({ name }) => `${name} has changed since, and the adoption would replace that change.`,
    `To keep such a change, first delete its orphans and the rest of its batch, which ${quotedCommand("region orphans delete", { prefix: "NAME", dryRun: true })} names.`,
  ),
  orphan_outdated: row(
    { fact: "This replaces a newer value of shop/prod/API_KEY." },
    ({ fact }) => fact,
    "Check the secret's value and history first, and repeat any restriction that was lost.",
  ),
};

export type HazardCode = keyof typeof hazardTable;

/** Says which environment a hazard concerns. Its name is absent if the caller may not see it. */
interface Place {
  readonly environment?: string | undefined;
  readonly isProtected?: boolean | undefined;
}

export interface Hazard extends Place {
  readonly code: HazardCode;
  readonly message: string;
  readonly remedy: string;
}

export function hazard<Code extends HazardCode>(
  code: Code,
  facts: (typeof hazardTable)[Code]["example"] & Place,
): Hazard {
  const { message, remedy } = hazardTable[code] as HazardRow<unknown>;
  const { environment, isProtected } = facts;
  return { code, message: message(facts), remedy: remedy(facts), environment, isProtected };
}
