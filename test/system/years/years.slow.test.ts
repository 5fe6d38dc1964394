// A region lives through its years. Its operator does only what `doctor` or an alert says.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { after, before, describe, it } from "mocha";
import { libfaketime } from "../../release/level-15-contents.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { eventually } from "../../support/waiting.ts";
import { Calendar } from "./calendar.ts";
import { Company, diskMiB, regions } from "./company.ts";
import { Operator, type Renewal } from "./operator.ts";

const [primary, standby] = regions;
/**
 * A region's CA is valid for 7,300 days. The nodes sleep through the years in which it is far off.
 */
const [sleptDays, livedDays] = [6_880, 460];
/** The operator looks this often. A token of 90 days is announced 22 days ahead. */
const stepDays = 20;

describe("a region with default settings on small disks, over the years", function () {
  this.bail(true);
  let folder: TemporaryFolder | undefined;
  let company: Company;
  let operator: Operator;

  before(async function () {
    const library = libfaketime(this);
    folder = await temporaryFolder();
    company = new Company(folder.path, new Calendar(folder.path, library));
    operator = new Operator(company);
    if (!company.mountDisks()) {
      console.warn("      not run: only root can mount a small disk");
      this.skip();
    }
    await company.found();
    await company.stopNodes();
    company.calendar.advance(sleptDays);
    await company.issueStandbyCertificate();
    await company.startNodes();
    const { Token } = await company.json(primary, "access token create user/shop --for 90d");
    await company.deploy(String(Token));
  });

  after(async () => {
    if (folder === undefined) return;
    await company[Symbol.asyncDispose]();
    await folder[Symbol.asyncDispose]();
  });

  for (let day = 0; day < livedDays; day += stepDays) {
    it(`fails no read from day ${day} to day ${day + stepDays}`, async () => {
      company.startReading();
      await operator.finishRenewals();
      for (const region of regions) await operator.lookAt(region);
      const { failures } = await company.finishReading();

      assert.deepEqual(failures, []);
      company.calendar.advance(stepDays);
    });
  }

  it("has announced each expiry in time, and has outlived it", () => {
    const leastDays = { token: 2, certificate: 10, CA: 345 };
    const outlived = (what: Renewal["what"]) =>
      operator.renewals
        .filter((each) => each.what === what && each.expiresAt < company.calendar.now())
        .map(({ region }) => region);

    assert.deepEqual(
      outlived("token"),
      Array.from({ length: 5 }, () => primary),
    );
    assert.deepEqual(outlived("certificate"), [standby]);
    assert.deepEqual(outlived("CA"), regions);
    const late = operator.renewals.filter(({ what, daysAhead }) => daysAhead < leastDays[what]);
    assert.deepEqual(late, []);
  });

  it("goes on reading until each node has logged twice what its disk holds", async () => {
    // On disks of this size, an audit file has at least 1 MiB.
    const hasLoggedEnough = ({ name }: { name: string }) =>
      readdirSync(company.at(name, "audit")).some(
        (file) => Number(/(\d{8})\.jsonl$/.exec(file)?.[1]) > 2 * diskMiB,
      );

    await eventually(async () => {
      company.startReading();
      await operator.lookAt(primary);
      assert.deepEqual((await company.finishReading()).failures, []);
      return company.nodes.every(hasLoggedEnough);
    });
  });

  it("still accepts a write, and says how much of the past its audit log covers", async () => {
    await company.json(primary, "set -e shop/ V0=next");

    const { stdout } = await company.holdfast(primary, "doctor");
    assert.match(stdout, /^ok +audit +.* covers the last \d+ (s|min|h|days)\b/m);
  });

  it("has audit logs that verify", async () => {
    await company.stopNodes();
    await company.startNodes();
    const directories = company.nodes.slice(0, 3).map(({ name }) => company.at(name, "audit"));

    await company.json(primary, `audit verify ${directories.join(" ")}`);
  });
});
