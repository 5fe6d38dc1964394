// Formats the two tables in an offboarding's JSON output that show what the leaver still knows.
// `Secrets` has a row for each exposed secret. `Credentials` has a row for each thing to change, so
// a password that three secrets hold is one row there.
import { exposedStates } from "../../../contract/audit-activity.ts";
import { isoTime } from "./coverage.ts";
import { nameMatchingFields, type Credential } from "./credentials.ts";
import type { Row } from "./inquiry.ts";
import type { Exposure, KnownValues } from "./known-values.ts";
import type { LeasedLoginRow } from "./revoke-leaver.ts";

export interface ReportedExposure extends Exposure {
  /** Gives the state of the secret's rotation, such as "available" or "started". */
  readonly rotation: string;
}

export function formatSecret({ name, secret, state, seen, rotation }: ReportedExposure): Row {
  return {
    Name: name,
    Region: secret.primaryRegion ?? seen.region,
    Knows: exposedStates[state],
    How: seen.how,
    When: isoTime(seen.at),
    Rotation: rotation,
    Seen: seen.name,
  };
}

export function formatCredential(
  credential: Credential<ReportedExposure>,
  known: KnownValues,
): Row {
  const { digests, holders } = credential;
  const sources = digests.flatMap((digest) => known.sources.get(digest) ?? []);
  // A value that could not be compared has no digest, so the row uses the secret's own sighting.
  const sightings = (sources.length > 0 ? sources : holders).map(({ seen }) => seen);
  const seenFields = sources.flatMap(({ seen, part }) =>
    nameMatchingFields(seen.name, [part], digests),
  );
  return {
    Seen: distinct(seenFields.length > 0 ? seenFields : sightings.map(({ name }) => name)),
    How: distinct(sightings.map(({ how }) => how)),
    When: isoTime(Math.max(...sightings.map(({ at }) => at))),
    StillIn: listLocations(credential),
    Rotation: distinct(holders.map(({ rotation }) => rotation)),
  };
}

/**
 * Lists where a credential is stored, such as `shop/db#password (eu-west-1; the pending value)`.
 */
function listLocations({ digests, holders }: Credential<Exposure>): string[] {
  const spansRegions = new Set(holders.map(({ secret }) => secret.primaryRegion)).size > 1;
  return holders.flatMap(({ name, parts, state, secret }) => {
    const notes: string[] = [];
    if (spansRegions && secret.primaryRegion) notes.push(secret.primaryRegion);
    const isInCurrentValue = ["current", "partial", "copy"].includes(state);
    if (!isInCurrentValue) notes.push(exposedStates[state]);
    const suffix = notes.length > 0 ? ` (${notes.join("; ")})` : "";
    return nameMatchingFields(name, parts, digests).map((place) => place + suffix);
  });
}

/** Turns a leased login's row of `Secrets` into its row of `Credentials`. */
export function formatLeasedLogin({ Name, Knows, Rotation }: LeasedLoginRow): Row {
  return { Seen: [Name], How: ["read"], When: "", StillIn: [Knows], Rotation: [Rotation] };
}

function distinct(strings: readonly string[]): string[] {
  return [...new Set(strings)];
}
