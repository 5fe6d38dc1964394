// The identity policy that a grant stands for. It is derived and never stored, so the grants of an
// earlier release also allow the operations that a later one adds to their level.
import { compilePolicy, type CompiledPolicy } from "./compiled-policy.ts";
import { exceptionsOf, secretOf, withoutExceptions } from "./grant-scope.ts";

export const grantLevels = ["list", "read", "write", "manage"] as const;
export type GrantLevel = (typeof grantLevels)[number];

export interface GrantTerms {
  /** A level that only a later release knows allows nothing. */
  readonly level: string;
  /** See grant-scope.ts. */
  readonly prefix: string;
  readonly expiresAt?: number | undefined;
}

interface LevelActions {
  /** On the secrets in the folder. */
  readonly secrets: readonly string[];
  /** On `*`. */
  readonly region: readonly string[];
  /** On any key, only to use it for those secrets. Its key policy must allow that too. */
  readonly keys: readonly string[];
}

const of = (service: string, names: string): string[] =>
  names.split(" ").map((name) => `${service}:${name}`);

/**
 * What each level adds to the one before. None can change a resource policy, which would give
 * access that outlasts the grant.
 */
const added: Readonly<Record<GrantLevel, LevelActions>> = {
  list: {
    secrets: [
      ...of("secretsmanager", "DescribeSecret ListSecretVersionIds"),
      "holdfast:DescribeRotation",
    ],
    region: ["holdfast:ListPermittedSecrets"],
    keys: [],
  },
  read: {
    secrets: of("secretsmanager", "GetSecretValue GetResourcePolicy"),
    region: ["secretsmanager:BatchGetSecretValue"],
    keys: ["kms:Decrypt"],
  },
  write: {
    secrets: [
      ...of("secretsmanager", "CreateSecret PutSecretValue UpdateSecret UpdateSecretVersionStage"),
      ...of("secretsmanager", "TagResource UntagResource RestoreSecret"),
    ],
    region: ["secretsmanager:GetRandomPassword"],
    keys: ["kms:GenerateDataKey"],
  },
  manage: {
    secrets: [
      ...of("secretsmanager", "DeleteSecret RotateSecret CancelRotateSecret"),
      ...of("secretsmanager", "ReplicateSecretToRegions RemoveRegionsFromReplication"),
      ...of(
        "holdfast",
        "CheckRotation RetryRotation AbandonRotation PutGrant DeleteGrant ListGrants",
      ),
      ...of("holdfast", "CreateLeasedSecret UpdateLeasedSecret ListLeases RevokeLeases"),
      ...of("holdfast", "PutApprovalRule DeleteApprovalRule ListApprovalRules ListAccessRequests"),
      "holdfast:ListSecretAccess",
    ],
    region: of("holdfast", "ListRotationFunctions ListPeople"),
    keys: ["kms:Encrypt"],
  },
};

const deleteSecret = "secretsmanager:DeleteSecret";
const invokeFunction = "lambda:InvokeFunction";

/** The built-in functions. A registered one has powers of its own, and needs a policy. */
export const grantedFunctions = [
  ..."postgres mysql mariadb redis mongodb sqlserver oracle redshift"
    .split(" ")
    .flatMap((engine) => [`${engine}-single-user`, `${engine}-alternating-users`]),
  "random-value",
  "oauth-refresh-token",
];

/** The position of a level in `grantLevels`; -1 for an unknown one. */
export function rankOf(level: string): number {
  return grantLevels.indexOf(level as GrantLevel);
}

function actionsUpTo(level: string, kind: keyof LevelActions): string[] {
  return grantLevels.slice(0, rankOf(level) + 1).flatMap((each) => added[each][kind]);
}

/** Every action that a level allows, on any kind of resource. */
export function actionsOfLevel(level: string): readonly string[] {
  return [
    ...(["secrets", "region", "keys"] as const).flatMap((kind) => actionsUpTo(level, kind)),
    ...(level === "write" ? [deleteSecret] : []),
    ...(level === "manage" ? [invokeFunction] : []),
  ];
}

/** What a level allows on its secrets, but for looking at rotations, which any level includes. */
export function coreActionsOf(level: string): readonly string[] {
  return actionsUpTo(level, "secrets").filter((action) => action !== "holdfast:DescribeRotation");
}

/** The lowest level that allows an action on a secret. */
export function levelFor(action: string): GrantLevel | undefined {
  if (action === deleteSecret) return "write";
  return grantLevels.find((level) => added[level].secrets.includes(action));
}

/** Undefined for an unknown level. */
export function compileGrant(terms: GrantTerms): CompiledPolicy | undefined {
  const compilation = rankOf(terms.level) >= 0 && compilePolicy(grantPolicy(terms), "identity");
  if (!compilation || !compilation.ok) return undefined;
  const exceptions = exceptionsOf(terms.prefix).map((each) => `:secret:${each}`);
  if (exceptions.length === 0) return compilation.policy;
  // The policy language can say this only with a Deny, which would also defeat other grants.
  const statements = compilation.policy.statements.map((each): typeof each => ({
    ...each,
    coversResource: (arn, question) =>
      !exceptions.some((part) => arn.includes(part)) && each.coversResource(arn, question),
  }));
  return { statements };
}

export function grantPolicy({ level, prefix, expiresAt }: GrantTerms): string {
  const name = secretOf(prefix);
  const names = name === undefined ? `${withoutExceptions(prefix)}*` : `${name}-??????`;
  const secrets = `arn:aws:secretsmanager:*:*:secret:${names}`;
  const until = expiresAt && {
    // oxlint-disable-next-line no-restricted-globals -- it formats a time, and reads no clock
    DateLessThan: { "aws:CurrentTime": new Date(expiresAt).toISOString() },
  };
  const allow = (actions: readonly string[], resource: unknown, condition?: object): object[] => {
    const conditions = (condition ?? until) && { ...until, ...condition };
    const statement = {
      Effect: "Allow",
      Action: actions,
      Resource: resource,
      Condition: conditions,
    };
    return actions.length === 0 ? [] : [statement];
  };
  const functions = grantedFunctions.map((name) => `arn:aws:lambda:*:*:function:${name}`);
  const statements = [
    ...allow(actionsUpTo(level, "secrets"), secrets),
    ...allow(actionsUpTo(level, "region"), "*"),
    ...allow(actionsUpTo(level, "keys"), "*", {
      StringLike: { "kms:EncryptionContext:SecretARN": secrets },
    }),
    ...allow(level === "write" ? [deleteSecret] : [], secrets, {
      BoolIfExists: { "secretsmanager:ForceDeleteWithoutRecovery": "false" },
    }),
    ...allow(level === "manage" ? [invokeFunction] : [], functions),
  ];
  return JSON.stringify({ Version: "2012-10-17", Statement: statements });
}
