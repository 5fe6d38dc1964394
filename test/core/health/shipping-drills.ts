import type { Drill } from "./drill.ts";
import type { SimulatedSite } from "./simulated-site.ts";

const shipping = {
  destination: "archive",
  lagRecords: 9,
  lagSeconds: 299,
  isFailing: false,
  dropped: 0,
  hasDroppedRecently: false,
} as const;

export const shippingDrills = (
  [
    ["fails", { isFailing: true }],
    ["is slow", { lagSeconds: 600 }],
    ["has missed 3 records", { dropped: 3, hasDroppedRecently: true }],
  ] as const
).map(([problem, status]): Drill<SimulatedSite> => ({
  check: "leader/audit-shipping",
  when: `an audit archive that ${problem}`,
  cause: ({ america }) =>
    (america.machine.report = { auditShipping: [{ ...shipping, ...status }] }),
  prints: new RegExp(`^warning: us-east-1-n1: The audit archive ${problem}`),
  remedy: ({ america }) => (america.machine.report = { auditShipping: [shipping] }),
}));
