// The campaigns of `npm run test:long`. A round takes minutes, so an interrupted run loses little.

export interface Campaign {
  /** A script of package.json and its arguments, for one round. */
  readonly command: string;
  /** The option that takes the first seed, if the campaign has seeds. */
  readonly seedOption?: string;
  /** It does the same every time, so it gets one round. */
  readonly once?: true;
  /** What the table sums over the rounds: each pattern's last match in a round's output. */
  readonly figures: Readonly<Record<string, RegExp>>;
}

const seedOption = "--seed";
const sequences = { sequences: /(\d+) sequences of/, "matching responses": /(\d+) answers like/ };
const rotations = (strategy: string): Campaign => ({
  command: `test:rotation -- --rotations 20 --strategy ${strategy}`,
  figures: {
    "rotations on PostgreSQL": /PostgreSQL.*: (\d+) rotations/,
    "rotations on MariaDB": /MariaDB.*: (\d+) rotations/,
  },
});

export const campaigns: readonly Campaign[] = [
  {
    command: "simulate -- --hours 10",
    seedOption: "--first-seed",
    figures: { seeds: /(\d+) seeds, /, "cluster-hours": /([\d.]+) cluster-hours/ },
  },
  {
    command: "test:nemesis -- --histories 18 --seconds 10",
    seedOption,
    figures: {
      histories: /^(\d+) passed/m,
      calls: /^(\d+) calls/m,
      "superseded audit records": /"supersededRecords":(\d+)/,
    },
  },
  {
    command: "test:nemesis -- --kills 100 --power-cuts 10 --flips 250",
    seedOption,
    figures: { checks: /^(\d+) passed/m },
  },
  { command: "test:conformance", once: true, figures: { cases: /(\d+) cases over https/ } },
  { command: "test:model -- --sequences 10", seedOption, figures: sequences },
  { command: "test:model -- --sequences 4 --nodes 3 --at-once 4", seedOption, figures: sequences },
  { command: "test:model -- --sequences 10 --nodes simulated", seedOption, figures: sequences },
  {
    command: "test:policies -- --cases 100000",
    seedOption,
    figures: { decisions: /(\d+) cases/, allows: /(\d+) of them allowed/ },
  },
  {
    command: "test:authorization -- --cases 15000",
    seedOption,
    figures: {
      predictions: /predictions: (\d+) cases/,
      denials: /denials: (\d+) cases/,
      "attempts at escalation": /escalation: (\d+) cases/,
    },
  },
  {
    command: "fuzz -- --inputs 100000",
    seedOption,
    figures: { "connections to each server": /wire: (\d+) connections/ },
  },
  rotations("single-user"),
  rotations("alternating-users"),
  { command: "test:rotation -- --kill-rounds 1", figures: {} },
  {
    command: "test:rotation -- --simulated 500",
    seedOption,
    figures: { rotations: /(\d+) rotations from/ },
  },
  { command: "test:regions -- drills --drills 5", figures: { failovers: /(\d+) drills;/ } },
  { command: "test:regions -- plays --plays 25", seedOption, figures: { seeds: /(\d+) seeds/ } },
  {
    command: "test:regions -- oracle --plays 25",
    seedOption,
    figures: { seeds: /(\d+) seeds/, "facts compared": /(\d+) facts compared/ },
  },
  { command: "test:import", once: true, figures: {} },
];
