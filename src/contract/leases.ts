// How clients recognize a leased secret, and what its version IDs say.

/** The `OwningService` of every leased secret. No service can be registered under this name. */
export const leaseService = "holdfast.leases";

/** Finds the name of a leased database user. */
export const leasedName = /hf_[a-z\d]{29}/;

/** The JSON keys of a leased login. It lacks those that the superuser's secret does not give. */
export const leasedLoginKeys = [
  "engine",
  "host",
  "port",
  "dbname",
  "username",
  "password",
  "ssl",
  "sslrootcert",
  "leaseId",
  "expiresAt",
] as const;

export interface LeaseVersion {
  /** Of the secret's ARN without its region. Its database users are named `hf_` and this. */
  readonly hash: string;
  /** Rises with each revocation and each change of the settings. */
  readonly counter: number;
  /** When the logins of this period expire, in epoch milliseconds. A whole second. */
  readonly expiresAt: number;
}

export function leaseVersionId({ hash, counter, expiresAt }: LeaseVersion): string {
  const digits = (number: number): string => String(number).padStart(10, "0");
  return `lease-${hash}-${digits(expiresAt / 1_000)}-${digits(counter)}`;
}

/** Undefined for the version of an ordinary secret. */
export function parseLeaseVersion(versionId = ""): LeaseVersion | undefined {
  const [, hash, seconds, counter] =
    /^lease-([a-z\d]{7})-(\d{10,})-(\d{10})$/.exec(versionId) ?? [];
  if (hash === undefined) return undefined;
  return { hash, counter: Number(counter), expiresAt: Number(seconds) * 1_000 };
}

/** A leased login lives for at most the longest period plus the longest grace. */
export const maxLoginLifeMs = 14 * 86_400_000;
