// Which parts of a value are sensitive: all, except the fields that describe a connection and what
// the secret's owner has marked as a setting. The mark changes no permission and no encryption.

/** Its value is the mark: `true`, or the keys of a JSON value, separated by spaces. */
export const plainTag = "holdfast:plain";
/** Its value is the date on which the secret's value stops working. */
export const expiryTag = "holdfast:expires-at";
/** A tag outlives a value, so this mark holds only while `markFor` finds the value a setting. */
export const autoMark = "auto";

type Tags = readonly { readonly key?: string | undefined; readonly value?: string | undefined }[];

/** Those that Amazon RDS and Google Cloud write, and those that the built-in rotations read. */
export const connectionFields: ReadonlySet<string> = new Set(
  `engine host hostname port dbname database user username masterarn nodes sameServer authSource
  ssl sslmode sslrootcert dbInstanceIdentifier dbClusterIdentifier passwordLength excludeCharacters
  token_endpoint token_endpoint_auth_method client_id scope expires_at
  project_id client_email auth_uri token_uri auth_provider_x509_cert_url client_x509_cert_url
  universe_domain`.split(/\s+/),
);

/** A host, a name or an address has neither: a URL's user, or a parameter with its value. */
const couldHoldCredential = /[\w:][:/][^\s@]*\w[^\s@]*@[\w[]|\w ?= ?[\w'"{]/;

/** `field` is the innermost key of a JSON value, or undefined for the whole value. */
export type Sensitivity = (
  field: string | undefined,
  value?: string,
) => "sensitive" | "connection" | "plain";

export function markIn(tags: Tags | undefined): string | undefined {
  return tags?.find(({ key }) => key === plainTag)?.value;
}

interface MarkChange {
  readonly tags?: { readonly key: string; readonly value: string }[];
  readonly removeTagKeys?: string[];
}

/** Returns the fields of a batch's change that replace the mark `present` by `wanted`. */
export function toMarkChange(present: string | undefined, wanted: string | undefined): MarkChange {
  if (present === wanted) return {};
  return wanted === undefined
    ? { removeTagKeys: [plainTag] }
    : { tags: [{ key: plainTag, value: wanted }] };
}

export function sensitivityOf(mark = ""): Sensitivity {
  const marked = new Set(mark.split(" ").filter(Boolean));
  return (field, value = "") => {
    const isConnection = field !== undefined && connectionFields.has(field);
    if (isConnection && !couldHoldCredential.test(value.slice(0, 512))) return "connection";
    const isMarked = mark.trim() === "true" || (field !== undefined && marked.has(field));
    return isMarked ? "plain" : "sensitive";
  };
}

export const includePlainAdvice = " Use --include-plain to include them.";

export function leftOutNote(
  count: number,
  markedByHand: readonly string[] = [],
  advice = includePlainAdvice,
): string {
  const marked = markedByHand.length > 0 ? ` Marked by hand: ${markedByHand.join(", ")}.` : "";
  return `Left out as settings: ${count}.${advice}${marked}`;
}
