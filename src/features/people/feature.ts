// The people who have signed in, and which of them an address names.
import { listPeople } from "./manage-people.ts";
import { reassignAddress } from "./reassign-address.ts";
import { notePeople } from "./note-people.ts";
import { defineFeature, type NodeParts } from "../../core/feature/feature.ts";
import { grants } from "../grants/feature.ts";
import { peopleRequirements } from "./requirements.ts";
import { startReport } from "../../core/services/jobs/node-jobs.ts";
import { addressChecks } from "./address-check.ts";

export const peopleHandlers = {
  ListPeople: listPeople,
  ReassignAddress: reassignAddress,
  NotePeople: notePeople,
};

export const people = defineFeature({
  name: "people",
  dependents: {},
  needs: [grants],
  requirements: peopleRequirements,
  start(node: NodeParts) {
    const { sightings } = node.services.access;
    const report = startReport(node, "sign-ins", "NotePeople", {
      batch: () => sightings.batch(),
      settle: sightings.settle.bind(sightings),
    });
    return { handlers: peopleHandlers, checks: addressChecks, close: () => report.close() };
  },
});
