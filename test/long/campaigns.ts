// The campaigns of `npm run test:long`. A round takes minutes, so an interrupted run loses little.
import { vaultProgram } from "../cli/transfer/stores.ts";
import { mariadbProgram } from "../support/mariadb-server.ts";
import { postgresProgram } from "../support/postgres-server.ts";
import type { Program } from "../support/private-server.ts";

export interface Campaign {
  /** A script of package.json and its arguments, for one round. */
  readonly command: string;
  /** Appended to the command, these options make it as short as it can be, for the tests. */
  readonly smallest: string;
  /** What must be installed besides the npm packages. */
  readonly programs?: readonly Program[];
  /** The option that takes the first seed, if the campaign has seeds. */
  readonly seedOption?: string;
  /** It does the same every time, so it gets one round. */
  readonly once?: true;
  /** What the table sums over the rounds: each pattern's last match in a round's output. */
  readonly figures: Readonly<Record<string, RegExp>>;
}

const seedOption = "--seed";
const oneSequence = "--sequences 1 --calls 20";
const databases = [postgresProgram, mariadbProgram];
const sequences = { sequences: /(\d+) sequences of/, "matching responses": /(\d+) answers like/ };
const rotations = (strategy: string): Campaign => ({
  command: `campaign -- rotation --rotations 20 --strategy ${strategy}`,
  smallest: "--rotations 2",
  programs: databases,
  figures: {
    "rotations on PostgreSQL": /PostgreSQL.*: (\d+) rotations/,
    "rotations on MariaDB": /MariaDB.*: (\d+) rotations/,
  },
});

export const campaigns: readonly Campaign[] = [
  {
    command: "simulate -- --hours 10",
    smallest: "--seeds 1 --workers 1",
    seedOption: "--first-seed",
    figures: { seeds: /(\d+) seeds, /, "cluster-hours": /([\d.]+) cluster-hours/ },
  },
  {
    command: "simulate -- --sites --seeds 500",
    smallest: "--seeds 1 --workers 1",
    seedOption: "--first-seed",
    figures: { seeds: /(\d+) seeds, / },
  },
  {
    command: "campaign -- nemesis --histories 18 --seconds 10",
    smallest: "--histories 1 --seconds 1 --keep",
    seedOption,
    figures: {
      histories: /^(\d+) passed/m,
      calls: /^(\d+) calls/m,
      "superseded audit records": /"supersededRecords":(\d+)/,
    },
  },
  {
    command: "campaign -- nemesis --kills 100 --power-cuts 10 --flips 250",
    smallest: "--kills 1 --power-cuts 1 --flips 1",
    seedOption,
    figures: { checks: /^(\d+) passed/m },
  },
  {
    command: "campaign -- conformance",
    smallest: "--cases 1",
    once: true,
    figures: { cases: /(\d+) cases over https/ },
  },
  {
    command: "campaign -- model --sequences 10",
    smallest: oneSequence,
    seedOption,
    figures: sequences,
  },
  {
    command: "campaign -- model --sequences 4 --nodes 3 --at-once 4",
    smallest: oneSequence,
    seedOption,
    figures: sequences,
  },
  {
    command: "campaign -- model --sequences 10 --nodes simulated",
    smallest: oneSequence,
    seedOption,
    figures: sequences,
  },
  {
    command: "campaign -- policies --cases 100000",
    smallest: "--cases 1",
    seedOption,
    figures: { decisions: /(\d+) cases/, allows: /(\d+) of them allowed/ },
  },
  {
    command: "campaign -- authorization --cases 15000",
    smallest: "--cases 1",
    seedOption,
    figures: {
      predictions: /predictions: (\d+) cases/,
      denials: /denials: (\d+) cases/,
      "attempts at escalation": /escalation: (\d+) cases/,
    },
  },
  {
    command: "fuzz -- --inputs 100000",
    smallest: "--inputs 1",
    seedOption,
    figures: { "connections to each server": /wire: (\d+) connections/ },
  },
  rotations("single-user"),
  rotations("alternating-users"),
  {
    command: "campaign -- rotation --kill-rounds 1",
    smallest: "--strategy single-user --database postgresql",
    programs: databases,
    figures: {
      "single-user rotations on PostgreSQL": /PostgreSQL, single-user: (\d+) rotations struck/,
    },
  },
  {
    command: "campaign -- rotation --simulated 500",
    smallest: "--simulated 1",
    seedOption,
    figures: { rotations: /(\d+) rotations from/ },
  },
  {
    command: "campaign -- regions drills --drills 5",
    smallest: "--drills 1 --nodes 1",
    figures: { failovers: /(\d+) drills;/ },
  },
  {
    command: "campaign -- regions plays --plays 25",
    smallest: "--plays 1",
    seedOption,
    figures: { seeds: /(\d+) seeds/ },
  },
  {
    command: "campaign -- regions standby --plays 100",
    smallest: "--plays 1",
    seedOption,
    figures: { seeds: /(\d+) seeds/ },
  },
  {
    command: "campaign -- regions environments --plays 100",
    smallest: "--plays 1",
    seedOption,
    figures: { seeds: /(\d+) seeds/ },
  },
  {
    command: "campaign -- regions oracle --plays 25",
    smallest: "--plays 1",
    seedOption,
    figures: { seeds: /(\d+) seeds/, "facts compared": /(\d+) facts compared/ },
  },
  {
    command: "campaign -- import",
    // More than one batch of 500, so that there is a half way to kill it at.
    smallest: "--secrets 700",
    programs: [vaultProgram],
    once: true,
    figures: { secrets: /Wrote (\d+) secrets/ },
  },
];
