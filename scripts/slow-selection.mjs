// Which files of the second tier CI runs for a commit. It reads no clock and no file, so the same
// commit always gets the same selection.
import { createHash } from "node:crypto";

/**
 * @typedef {object} SlowFile
 * @property {string} path Such as test/system/leases.slow.test.ts.
 * @property {number} seconds Its recorded time.
 * @property {boolean} isAlwaysRun
 * @property {string[]} covers The prefixes of the paths that it belongs to.
 *
 * @typedef {object} Commit
 * @property {number} position How many commits the history has up to this one.
 * @property {string[]} changes The paths that recent commits changed.
 */

/** The most that the selected files' times add up to. Two workers take half as long. */
export const budgetSeconds = 1_680;

/** Any this many consecutive commits select every file, whatever they change. */
const turns = 20;
/** It has no common factor with `turns`, and makes consecutive commits select different files. */
const turnsPerCommit = 7;

/**
 * @param {SlowFile[]} files
 * @param {Commit} commit
 * @returns {Record<"always" | "changed" | "rotation" | "leftOut", SlowFile[]>}
 */
export function select(files, { position, changes }) {
  const always = files.filter(({ isAlwaysRun }) => isAlwaysRun);
  const byTurn = Array.from({ length: turns }, () => /** @type {SlowFile[]} */ ([]));
  for (const file of files.filter(({ isAlwaysRun }) => !isAlwaysRun)) {
    byTurn[(turnOf(file) + position * turnsPerCommit) % turns]?.push(file);
  }
  const [due = [], queue] = [byTurn[0], byTurn.flat()];
  const changed = belongingTo(changes, queue);

  // The files that are due come before the changed ones, or large changes would stop the rotation.
  const chosen = new Set([...always, ...due]);
  for (const file of [...changed, ...queue]) {
    if (secondsOf([...chosen, file]) <= budgetSeconds) chosen.add(file);
  }
  return {
    always,
    changed: changed.filter((file) => chosen.has(file)),
    rotation: queue.filter((file) => chosen.has(file) && !changed.includes(file)),
    leftOut: queue.filter((file) => !chosen.has(file)),
  };
}

/**
 * The closest files come first: each changed path has one vote, and its files share it.
 *
 * @param {string[]} changes
 * @param {SlowFile[]} files
 */
export function belongingTo(changes, files) {
  /** @type {Map<SlowFile, number>} */
  const votes = new Map();
  const votesOf = (/** @type {SlowFile} */ file) => votes.get(file) ?? 0;
  for (const path of changes) {
    const covering = files.filter(({ covers }) => covers.some((each) => path.startsWith(each)));
    for (const file of covering) votes.set(file, votesOf(file) + 1 / covering.length);
  }
  return files
    .filter((file) => votes.has(file))
    .sort((one, other) => votesOf(other) - votesOf(one));
}

/** @param {SlowFile[]} files */
export function secondsOf(files) {
  return files.reduce((sum, { seconds }) => sum + seconds, 0);
}

/** By the name alone, so that a new file or a new time makes no other file miss its turn. */
function turnOf(/** @type {SlowFile} */ { path }) {
  return createHash("sha256").update(path).digest().readUInt32BE() % turns;
}
