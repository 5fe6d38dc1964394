// Seeds that find a planted bug soon, with the present mix of faults: where a hunt begins. Another
// mix moves them, and a hunt then goes through all seeds from 1 on.

export const findingSeeds: Readonly<Record<string, number>> = {
  "reader joins an earlier round": 2_000_000_013,
  "answer of a leader without an entry or a round": 23,
  "plan of a leader before an entry of its own is committed": 99,
  "longer log wins, whatever its term": 158,
  "matching prefix truncated": 397,
  "commit past what is known to match": 1463,
  "term before the entries not compared": 158,
  "old write vouches for what replaced it": 14,
  "row forgotten before its newer version has landed": 2,
  "log kept beside a new snapshot": 4,
  "snapshot goes back": 209,
  "waiter answered with another's outcome": 158,
  "change of the membership before an own entry is committed": 41,
  "stands with a committed change unapplied": 48,
};
