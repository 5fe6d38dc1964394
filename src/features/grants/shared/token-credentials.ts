// Describes the credentials of a service token. It may have several that work, each with its own
// end, and an administrator may have deactivated or deleted any of them, or added one without an
// end.
import type {
  RenewServiceTokenResponse,
  ServiceCredential,
} from "../../../generated/public-contract.ts";

type FormatTime = (time: number) => string;

interface Credentials {
  /** The newest one that works, or the newest of all if none does. */
  readonly current: ServiceCredential | undefined;
  /** The others that work, newest first. */
  readonly earlier: readonly ServiceCredential[];
}

export function splitCredentials(credentials: readonly ServiceCredential[]): Credentials {
  const [current = credentials[0], ...earlier] = credentials.filter(({ active }) => active);
  return { current, earlier };
}

/** Says why a token has no credential that works. Returns undefined if it has one. */
export function explainNoCredential(
  credentials: readonly ServiceCredential[],
  now: number,
): "no credential" | "deactivated" | "expired" | undefined {
  const { current } = splitCredentials(credentials);
  if (current === undefined) return "no credential";
  if (current.active === true) return undefined;
  return (current.expiresDate ?? Infinity) > now ? "deactivated" : "expired";
}

/** The server records only the day of a use. */
export function describeLastUse({ lastUsedDate }: ServiceCredential): string {
  if (lastUsedDate === undefined) return "has not been used";
  return `was last used on ${new Date(lastUsedDate).toISOString().slice(0, 10)}`;
}

/** Returns a sentence for each earlier credential that a renewal has left working. */
export function describeOverlap(
  { serviceToken, tokenId, accessKeyId }: RenewServiceTokenResponse,
  overlapSeconds: number,
  formatTime: FormatTime,
): readonly string[] {
  const all = serviceToken?.credentials ?? [];
  const added = all.find(({ id }) => id === (tokenId ?? accessKeyId));
  const earlier = all.filter((each) => each !== added && each.active);
  if (earlier.length === 0) return ["No earlier credential works any longer."];
  const requestedEnd = (added?.createdDate ?? 0) + overlapSeconds * 1_000;
  return earlier.map((credential) => {
    const { createdDate, expiresDate = requestedEnd } = credential;
    const which =
      earlier.length > 1 && createdDate !== undefined ? ` of ${formatTime(createdDate)}` : "";
    const cut =
      expiresDate < requestedEnd ? " That end was already set, and no overlap extends it." : "";
    return `The old credential${which} works until ${formatTime(expiresDate)}, and ${describeLastUse(credential)}.${cut}`;
  });
}
