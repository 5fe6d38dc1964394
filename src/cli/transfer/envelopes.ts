// What the command lines of other stores print. The secret is inside, next to its metadata.
import { jsonFields } from "../../base/json-object.ts";
import { TextError } from "../../base/text.ts";

type Fields = ReadonlyMap<string, string>;

const has =
  (...keys: readonly string[]) =>
  (fields: Fields): boolean =>
    keys.every((key) => fields.has(key));
const eachHas =
  (...keys: readonly string[]) =>
  (fields: Fields): boolean =>
    fields.size > 0 &&
    [...fields.values()].every((json) => has(...keys)(jsonFields(json) ?? new Map()));

const envelopes: readonly (readonly [
  (fields: Fields) => boolean,
  command: string,
  remedy: string,
])[] = [
  [has("apiVersion", "kind", "metadata"), "kubectl get", "add --format kubernetes"],
  [has("apiVersion", "kind", "items"), "kubectl get", "add --format kubernetes"],
  [
    has("lease_duration", "renewable", "data"),
    "vault kv get",
    "import vault:MOUNT/PATH, or add -field=data to that command",
  ],
  [
    has("ARN", "VersionId", "SecretString"),
    "aws secretsmanager get-secret-value",
    "import aws:NAME, or add --query SecretString --output text",
  ],
  [
    has("ARN", "VersionId", "SecretBinary"),
    "aws secretsmanager get-secret-value",
    "import aws:NAME",
  ],
  [has("SecretValues", "Errors"), "aws secretsmanager batch-get-secret-value", "import aws:PREFIX"],
  [
    (fields) => /^\{.*"Value":.*"ARN":/s.test(fields.get("Parameter") ?? ""),
    "aws ssm get-parameter",
    "add --query Parameter.Value --output text",
  ],
  [
    (fields) =>
      /^\[\{.*"ARN":"arn:[\w-]+:ssm:/s.test(fields.get("Parameters")?.slice(0, 20_000) ?? ""),
    "aws ssm get-parameters",
    "pipe it through jq '.Parameters | from_entries'",
  ],
  [
    (fields) =>
      has("attributes", "value")(fields) && (fields.get("id") ?? "").includes("/secrets/"),
    "az keyvault secret show",
    "add --query value --output tsv",
  ],
  [
    (fields) => fields.has("payload") && /\/secrets\/.*\/versions\//.test(fields.get("name") ?? ""),
    "gcloud secrets versions access",
    "leave out --format",
  ],
  [
    has("vault", "category", "fields"),
    "op item get",
    "pipe it through jq '.fields | map({key: .label, value}) | from_entries'",
  ],
  [eachHas("computed"), "doppler secrets --json", "use doppler secrets download --no-file"],
  [
    eachHas("sensitive", "type", "value"),
    "terraform output -json",
    "pipe it through jq 'map_values(.value)'",
  ],
];

/** Throws `TextError`. */
export function requireNoEnvelope(fields: Fields): void {
  const [, command, remedy = ""] = envelopes.find(([matches]) => matches(fields)) ?? [];
  if (command === undefined) return;
  throw new TextError(`it is the output of "${command}", with the secret inside; ${remedy}`);
}
