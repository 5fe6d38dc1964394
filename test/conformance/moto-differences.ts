// Where moto (5.2) answers otherwise than the tables, and why the tables are right. Every place of
// an answer that differs needs a rule that fits it, in the words of difference.ts; the first one
// explains it. Numbers are the IDs of tables; `16 #n` are traps that moto was seen in.
import type { ConformanceCase } from "./conformance-case.ts";

export type Rule = readonly [
  why: string,
  difference: RegExp,
  /** The rows of the tables it is about; absent: any. */
  rows?: RegExp,
];

const unknown = `ResourceNotFoundException "Secrets Manager can't find the specified secret."`;
const marked =
  'InvalidRequestException "You can\'t perform this operation on the secret because it was marked for deletion."';
const changing =
  "(PutSecretValue|UpdateSecretVersionStage|(Tag|Untag)Resource|(Get|Put|Delete)ResourcePolicy|ReplicateSecretToRegions|RemoveRegionsFromReplication)";

export const rules: readonly Rule[] = [
  // Constraints of the service model, types, and members that must be there (1.1, 1.2).
  [
    "moto checks no constraints of the service model (1.2)",
    /: an answer, not ValidationException /,
  ],
  [
    "moto looks for a secret or a version that cannot be there (1.2)",
    /: ResourceNotFoundException "Secrets Manager can't find .*", not ValidationException /,
    /^(1\.2 charset|2\.3 length|3\.2 token|3\.3 length|5\.5 limits|16 #21)$/,
  ],
  [
    "moto takes the empty id for the secret with the empty name, which it has taken before (2.1)",
    /: \w+ .*, not ValidationException ".*'secretId' .* greater than or equal to 1>"$/,
    /^2\.3 length$/,
  ],
  [
    "moto has exceptions and sentences of its own for some constraints (1.2)",
    /: InvalidParameterException "(ClientRequestToken must be 32-64 characters long\.|Not a valid version: x+|RotationRules\.AutomaticallyAfterDays must be within 1-1000\.|RotationLambdaARN must <= 2048 characters long\.)", not ValidationException /,
  ],
  [
    "moto takes an empty value for none (3.1)",
    /^PutSecretValue: InvalidRequestException "You must provide either SecretString or SecretBinary\.", not ValidationException ".*'secret(String|Binary)'/,
  ],
  ["moto does not check the types of members (1.1)", /: an answer, not SerializationException /],
  [
    "moto fails over a member of the wrong type (1.1)",
    /: a page of HTML "", not SerializationException /,
  ],
  [
    "moto fails where a member is missing that must be there (1.2)",
    /: a page of HTML "", not ValidationException ".* Member must not be null>"$/,
  ],
  [
    "moto fails over a page's size, its token, an order or a filter that it does not know (5.5, 5.8)",
    /^(BatchGetSecretValue|ListSecrets): a page of HTML "", not ValidationException ".*'(nextToken|maxResults|sortOrder|sortBy|filters\.1\.member\.key)'/,
  ],

  // How answers are written (1).
  ["moto sends null for what is absent (16 #25)", /: null, not (nothing|"<absent>"|"<day\?>")$/],
  ["moto's dates have microseconds (16 #23)", /Date: \d+\.\d{4,}, not "<date>"$/],
  [
    "moto's NextToken of versions is the empty string (16 #17)",
    /^ListSecretVersionIds NextToken: "", not (nothing|"<absent>"|"<token>")$/,
  ],
  [
    "moto puts boto's own words in front of the service's (16 #56)",
    /: (\w+) "An error occurred \(\1\) when calling the \w+ operation: (The +)?([^"]+)", not \1 "\3"$/,
  ],
  [
    "moto puts boto's own words in front of the service's (16 #56)",
    /^DeleteSecret: .* operation: You can't +use ForceDeleteWithoutRecovery in conjunction with RecoveryWindowInDays\.", not InvalidParameterException "You can't use ForceDelete/,
  ],
  [
    "moto has another sentence for a deleted secret than AWS's logs and recordings (T-DEL)",
    /You tried to +perform the operation on a secret that's currently marked deleted\.", not (InvalidRequestException )?"(You can't perform this operation on the secret because it was marked for deletion\.|<like You .*)"$/,
  ],

  // Identity (2).
  [
    "moto takes ARNs of other regions and accounts for its own (2.3)",
    new RegExp(`: an answer, not ${unknown}$`),
    /^2\.3 not found$/,
  ],
  [
    "moto takes ARNs of other regions and accounts for its own, and then misses a rotation (2.3)",
    new RegExp(`^CancelRotateSecret: .*enable rotation on a secret .*, not ${unknown}$`),
    /^2\.3 not found$/,
  ],
  [
    "moto finds a partial ARN whose name ends like a complete one (2.3)",
    new RegExp(`: an answer, not ${unknown}$`),
    /^2\.3 tail of the name$/,
  ],
  [
    "moto says that the name is taken, not that it is scheduled for deletion (16 #43)",
    /^CreateSecret: ResourceExistsException "The operation failed because the secret \S+ already exists\.", not InvalidRequestException ".* already scheduled for deletion\."$/,
  ],
  [
    "moto fails over versions of a secret that is not there (5.7)",
    /^ListSecretVersionIds: a page of HTML "", not (ResourceNotFoundException|ValidationException ".*('secretId'|Invalid name))/,
  ],

  // Values, versions and labels (3).
  [
    "moto takes both kinds of value (3.1)",
    /: an answer, not InvalidParameterException "<any>"$/,
    /^3\.1 both$/,
  ],
  [
    "moto has no quotas of versions and labels (7)",
    /: an answer, not LimitExceededException "<any>"$/,
  ],
  [
    "moto keeps a label that is named twice (16 #6)",
    /^PutSecretValue VersionStages: \["A","A"\], not \["A"\]$/,
  ],
  [
    "moto shows versions without labels with an empty list (16 #16)",
    /^DescribeSecret VersionIdsToStages\.[\w-]{36}: \[\], not nothing$/,
  ],
  [
    "moto answers an empty list of labels (5.4)",
    /^GetSecretValue VersionStages: \[\], not (nothing|"<absent>")$/,
  ],
  [
    "moto leaves AWSPENDING on the former current version (16 #9)",
    /^DescribeSecret VersionIdsToStages\.[\w-]{36}: (\["AWSPREVIOUS"\], not nothing|\["AWSPENDING","AWSCURRENT"\], not \["AWSPREVIOUS"\])$/,
    /^3\.3\.1 #11$/,
  ],
  [
    "moto reads the version that was current before a move (3.3.1)",
    /^GetSecretValue SecretString: "value of [\w-]{36}", not "one"$/,
    /^3\.3\.1 back$/,
  ],
  [
    "moto has AWSPREVIOUS on the current version (16 #7)",
    /: \["AWSCURRENT","AWSPREVIOUS"\], not \["AWSCURRENT"\]$/,
    /^3\.3\.1 follows$/,
  ],
  [
    "moto wipes the labels of the former current version (16 #8)",
    /: \["AWSPREVIOUS"\], not \["AWSPREVIOUS","X"\]$/,
  ],
  [
    "moto lets AWSCURRENT be taken off (5.11)",
    /^UpdateSecretVersionStage: an answer, not InvalidParameterException "<any>"$/,
    /^(3\.3 invariant|5\.11 AWSCURRENT removed without MoveTo)$/,
  ],
  [
    "moto takes labels from holders that nobody named (5.11)",
    /^UpdateSecretVersionStage: an answer, not InvalidParameterException "The parameter RemoveFromVersionId can't be empty\./,
  ],
  [
    "moto takes a label off that is moved to where it is (5.11)",
    /^DescribeSecret VersionIdsToStages\.[\w-]{36}: \[\], not \["AWSPREVIOUS"\]$/,
    /^5\.11 same$/,
  ],

  // Idempotency (4).
  [
    "moto makes a token up where there is none (16 #5)",
    /: an answer, not Invalid(Request|Parameter)Exception "You must provide a ClientRequestToken value\./,
  ],
  [
    "moto looks at the secret before it misses the token (5 T-TOK)",
    /: (ResourceNotFoundException "Secrets Manager can't find the specified secret\."|ResourceExistsException "A resource with the ID you requested already exists\."), not (Invalid(Request|Parameter)Exception "You must provide a ClientRequestToken value\.|ValidationException ".*'clientRequestToken')/,
  ],
  [
    "moto answers a replay with the version of now (16 #2)",
    /^(CreateSecret|UpdateSecret) VersionId: "[\w-]{36}", not "[\w-]{36}"$/,
    /^4 /,
  ],
  [
    "moto does not know the retry of a create without a value (4)",
    /^CreateSecret: ResourceExistsException "The operation failed because the secret \S+ already exists\.", not an answer$/,
    /^4 /,
  ],
  [
    "moto answers the retry of a create whose secret is scheduled for deletion (4)",
    /^CreateSecret: an answer, not InvalidRequestException ".* already scheduled for deletion\."$/,
    /^4 /,
  ],
  [
    "moto refuses the token of a version for a change without a value (4)",
    /^UpdateSecret: ResourceExistsException "You can't use ClientRequestToken .*, not an answer$/,
    /^4 /,
  ],

  // Members of secrets (5.1 to 5.6).
  [
    "moto knows no reserved tag keys (5.1, 5.16)",
    /: an answer, not InvalidParameterException "<any>"$/,
    /^5\.(1 Tags|16 TagResource)$/,
  ],
  [
    "moto has no quota of tags (7)",
    /: an answer, not <like \.\*Exception> "<any>"$/,
    /^(5\.1 Tags|5\.16 TagResource|7 Tags)$/,
  ],
  ["moto shows no tags as an empty list (5.16)", /^DescribeSecret Tags: \[\], not "<absent>"$/],
  ["moto does not know Type (5.1)", /^\w+ (SecretList\.0\.)?Type: nothing, not "\w+"$/],
  [
    "moto does not take a description away (5.3)",
    /^DescribeSecret Description: "d", not "<absent>"$/,
  ],
  [
    "moto shows the default key by the name it was given (5.6)",
    /^DescribeSecret KmsKeyId: "(arn:\S+:alias\/aws\/secretsmanager)?", not "<absent>"$/,
  ],
  ["moto takes any RotationToken (5.2)", /: an answer, not \S+ "<any>"$/, /^5\.2 RotationToken$/],
  [
    "moto misses the value before it sees the deletion (5.2)",
    new RegExp(
      `^PutSecretValue: InvalidRequestException "You must provide either .*, not ${marked}$`,
    ),
    /^5\.2 order$/,
  ],
  [
    "moto answers T-NF where AWS names the label (16 #48)",
    /: ResourceNotFoundException "Secrets Manager can't find the specified secret\.", not ResourceNotFoundException ".* for staging label: \w+"$/,
  ],
  [
    "moto has the labels by the other name too (16 #15)",
    /^(DescribeSecret SecretVersionsToStages|ListSecrets SecretList\.0\.VersionIdsToStages): \{.*\}, not (nothing|"<absent>")$/,
  ],

  // Lists (5.5, 5.7, 5.8).
  [
    "moto calls off a whole batch for one secret (16 #55)",
    /^BatchGetSecretValue: (ResourceNotFoundException|InvalidRequestException) .*, not an answer$/,
    /^5\.5 (ids|filters)$/,
  ],
  [
    "moto knows no batch without a selection (5.5)",
    /^BatchGetSecretValue: an answer, not /,
    /^5\.5 neither$/,
  ],
  [
    "moto seals no page tokens (5.5, 5.7, 5.8)",
    /: (an answer|a page of HTML ""), not InvalidNextTokenException /,
  ],
  [
    "moto fails over an empty list of filters (5.8)",
    /^ListSecrets: a page of HTML "", not an answer$/,
  ],
  [
    "moto's versions have no KmsKeyIds (16 #60)",
    /^ListSecretVersionIds Versions\.\d\.KmsKeyIds: nothing, not \["DefaultEncryptionKey"\]$/,
  ],
  [
    "moto's versions were read at the second in which they were made (16 #17)",
    /^ListSecretVersionIds Versions\.\d\.LastAccessedDate: \d+, not "<day\?>"$/,
  ],
  [
    "moto answers the name where the ARN belongs (16 #17)",
    /^(ListSecretVersionIds|RemoveRegionsFromReplication) ARN: "zq\d+", not "(arn:\S+|<arn>)"$/,
  ],
  [
    "moto lists versions with the oldest first (5.7)",
    /^ListSecretVersionIds Versions\.\d\.Version(Id|Stages): /,
    /^(5\.7 deprecated|16 #10)$/,
  ],
  [
    "moto lists versions without labels unasked, and all on one page (5.7, 16 #10)",
    /^ListSecretVersionIds Versions: \[.*\], not \[.*\]$/,
    /^5\.7 (deprecated|pages)$/,
  ],
  [
    "moto does not sort (5.8)",
    /^ListSecrets: \["\S+\/c","\S+\/a","\S+\/b"\], not \["\S+\/\w","\S+\/\w","\S+\/\w"\]$/,
    /^5\.8 (order|pages)$/,
  ],
  [
    "moto finds nothing by negation where the member is absent (16 #38)",
    /^ListSecrets: (\[\], not \["\S+\/\w"\]|\["(\S+)\/2"\], not \["\2\/2","\2\/4"\])$/,
    /^5\.8 (description|tag-key|tag-value|owning-service)$/,
  ],
  [
    "moto knows a region of replicas only (5.8)",
    /^ListSecrets: \[\], not \["\S+\/a"\]$/,
    /^5\.8 primary-region$/,
  ],
  [
    "moto looks for all words in one place (5.8 uncertain)",
    /^ListSecrets: \[\], not \["\S+\/apple"\]$/,
    /^5\.8 all$/,
  ],
  [
    "moto parts words by one kind of mark alone (5.8 uncertain)",
    /^ListSecrets: \[\], not \["\S+\/prod.AppBeta.x"\]$/,
    /^5\.8 words prod.AppBeta.x$/,
  ],

  // Deletion (5.9, 5.10).
  [
    "moto looks at the window before it looks for the secret (5.9)",
    new RegExp(
      `^DeleteSecret: InvalidParameterException ".* RecoveryWindowInDays .*", not ${unknown}$`,
    ),
    /^5\.9 order$/,
  ],
  ["moto works on deleted secrets (16 #44)", new RegExp(`^${changing}: an answer, not ${marked}$`)],

  // Rotation (5.12).
  [
    "moto looks a rotation function up first, and finds none of ours (16 #28)",
    /^RotateSecret: ResourceNotFoundException "Resource not found for ARN '.*'\.", not /,
    /^(5\.12 .*|5\.13 .*|5 T-LAM|5 T-PREV|16 #2[78])$/,
  ],
  [
    "moto keeps the function and the rules of a refused rotation (16 #27)",
    /^DescribeSecret Rotation(Enabled|Rules|LambdaARN): .*, not "<absent>"$/,
    /^(5\.12 .*|5 T-LAM|5 T-PREV|16 #27)$/,
  ],
  [
    "moto rotates without a function (16 #36)",
    /^RotateSecret: an answer, not InvalidRequestException "No Lambda rotation function ARN /,
  ],
  [
    "moto takes a pending version that is the current one for a rotation (16 #33)",
    /^RotateSecret: InvalidRequestException "Previous rotation request is still in progress\.", not an answer$/,
    /^16 #33$/,
  ],

  // Passwords (5.14).
  [
    "moto wants room for every type, whatever is excluded or required (5.14)",
    /^GetRandomPassword: InvalidParameterException ".*Password length is too short based on the required types\.", not an answer$/,
  ],
  [
    "moto puts boto's own words in front of the service's (16 #56)",
    /^GetRandomPassword: InvalidParameterException "InvalidParameterException: An error .* operation: Password length is too short based on the required types\.", not (InvalidParameterException "Password length is too short based on the required types\."|ValidationException ".*'passwordLength')/,
  ],
  [
    "moto has boto's exception for a password that is too long (16 #56)",
    /^GetRandomPassword: InvalidParameterValue ".*'passwordLength' .*, not ValidationException ".*'passwordLength'/,
  ],
  [
    "moto fails where the characters of a type are excluded (5.14)",
    /^GetRandomPassword: a page of HTML "", not (an answer|InvalidParameterException "All characters )/,
  ],
  [
    "moto forces a space into passwords (16 #49)",
    /^GetRandomPassword RandomPassword: "[!-~]* [ -~]*", not "<like .*>"$/,
  ],

  // Policies and replicas (5.15, 5.17).
  [
    "moto checks no policies (16 #54)",
    /^PutResourcePolicy: an answer, not (PublicPolicy|MalformedPolicyDocument)Exception /,
  ],
  [
    "moto has no such operation",
    /^(StopReplicationToReplica|ValidateResourcePolicy): a page of HTML /,
  ],
  [
    "moto fails over a region that it does not know (5.17)",
    /^(CreateSecret|ReplicateSecretToRegions): a page of HTML "", not (InvalidParameterException "Invalid replica region\."|ValidationException ".*'addReplicaRegions\.1\.member\.region')/,
  ],

  // Keys (6).
  [
    "moto takes any key, there or not, usable or not (6)",
    /^(Create|Update)Secret: an answer, not (InvalidParameterException "(<any>|The operation failed because of an invalid KMS key: .*)"|EncryptionFailure .*|AccessDeniedException "Access to KMS is not allowed")$/,
    /^6 /,
  ],
  [
    "moto has no secrets whose key was taken away since (6)",
    /"?(ResourceNotFoundException|Secrets Manager can't find the specified secret\.)"?, not /,
    /^6 (Key disabled \/ pending deletion|Missing KMS right|Not encrypted)$/,
  ],
];

/** The rule that explains a difference, if there is one. */
export function ruleFor({ row }: ConformanceCase, difference: string): Rule | undefined {
  return rules.find(([, described, rows = /(?:)/]) => described.test(difference) && rows.test(row));
}
