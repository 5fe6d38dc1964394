// The tests of one face: every case of every section, against one node that is started once.
import { after, before, describe, it } from "mocha";
import type { Face } from "./aws-answer.ts";
import { allCases, ownName, sections } from "./all-cases.ts";
import { home, openFace, type FaceName } from "./one-node-region.ts";
import { mustEqual, runCase, type Outcome } from "./run-case.ts";

export function describeConformance(title: string, faceName: FaceName): void {
  describe(title, () => {
    let face: Face;

    before(async () => {
      face = await openFace(faceName);
    });

    after(async () => {
      await face[Symbol.asyncDispose]();
    });

    for (const [section, cases] of sections) {
      describe(section, () => {
        for (const one of cases) {
          if (faceName === "grpc" && one.only === "https") continue;
          it(`${one.row}: ${one.says}`, async () => {
            await runCase(one, {
              face,
              home,
              name: ownName(allCases.indexOf(one)),
              emptyLists: faceName === "https" ? "kept" : "left out",
              compare: faceName === "https" ? mustEqual : mustEqualOverGrpc,
            });
          });
        }
      });
    }
  });
}

/** Over gRPC, the message names the disabled key and its remedy, which AWS's does not. */
function mustEqualOverGrpc(operation: string, got: Outcome, wanted: Outcome): void {
  const [exception, message = ""] = (got["refused"] ?? []) as readonly string[];
  const [, ofAws] = (wanted["refused"] ?? []) as readonly string[];
  const namesKey = /^The secret's key alias\/\w+ is disabled\..*key enable/.test(message);
  mustEqual(operation, namesKey ? { refused: [exception, ofAws] } : got, wanted);
}
