// Which parts of a value are sensitive: all, except the fields that describe a connection and what
// the secret's owner has marked as a setting. The mark changes no permission and no encryption.

/** Its value is `true`, or the keys of a JSON value, separated by spaces. */
const plainTag = "holdfast:plain";

type Tags = readonly { readonly key?: string | undefined; readonly value?: string | undefined }[];

/** Those that Amazon RDS writes, and those that the built-in rotations read. */
const connectionFields: ReadonlySet<string> = new Set(
  `engine host hostname port dbname database user username masterarn nodes authSource
  ssl sslmode sslrootcert dbInstanceIdentifier dbClusterIdentifier passwordLength excludeCharacters
  token_endpoint token_endpoint_auth_method client_id scope expires_at`.split(/\s+/),
);

/** `field` is the innermost key of a JSON value, or undefined for the whole value. */
export type Sensitivity = (field: string | undefined) => "sensitive" | "connection" | "plain";

export function sensitivityOf(tags: Tags | undefined): Sensitivity {
  const mark = tags?.find(({ key }) => key === plainTag)?.value?.trim() ?? "";
  const marked = new Set(mark.split(" ").filter(Boolean));
  return (field) => {
    if (field !== undefined && connectionFields.has(field)) return "connection";
    return mark === "true" || (field !== undefined && marked.has(field)) ? "plain" : "sensitive";
  };
}

export function leftOutNote(count: number): string {
  return `Left out as settings: ${count}. Use --include-plain to include them.`;
}
