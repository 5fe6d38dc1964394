// An operator who looks at `doctor` and does what it says. Nothing else tells them what is due.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { eventually } from "../../support/waiting.ts";
import { dayMs } from "./calendar.ts";
import type { Company, Region } from "./company.ts";

interface Finding {
  readonly Check: string;
  readonly Status: string;
  readonly Message: string;
  readonly Remedy?: string;
}

export interface Renewal {
  readonly region: Region;
  readonly what: "token" | "certificate" | "CA";
  readonly expiresAt: number;
  readonly daysAhead: number;
}

/**
 * The warnings of these follow from the set-up, which has no backups and one node in the standby.
 */
const accepted = ["backups", "quorum", "standby"];

export class Operator {
  readonly renewals: Renewal[] = [];
  /** The commands that wait until the application has connected again. */
  readonly #afterDeployment: (() => Promise<unknown>)[] = [];
  readonly #company: Company;

  constructor(company: Company) {
    this.#company = company;
  }

  /**
   * Returns once `doctor` has nothing else than expiries, and each of those has been dealt with.
   */
  async lookAt(region: Region): Promise<void> {
    let open: readonly Finding[] = [];
    const isSettled = async (): Promise<boolean> => {
      const { stdout } = await this.#company.holdfast(region, "doctor -o json");
      open = (JSON.parse(stdout) as { Findings: Finding[] }).Findings.filter(
        ({ Check, Status }) =>
          Status !== "ok" && !(Status === "warning" && accepted.includes(Check)),
      );
      return open.every(({ Check, Remedy = "" }) => Check === "expiry" && !isAutomatic(Remedy));
    };
    await eventually(isSettled, () => JSON.stringify(open, undefined, 2));
    for (const finding of open) await this.#renew(region, finding);
  }

  /** Call it when the application uses the present token and CAs. */
  async finishRenewals(): Promise<void> {
    for (const step of this.#afterDeployment.splice(0)) await step();
  }

  async #renew(region: Region, { Message, Remedy = "" }: Finding): Promise<void> {
    const company = this.#company;
    const expiresAt = Date.parse(/\d{4}-\d\d-\d\dT[\d:]+Z/.exec(Message)?.[0] ?? "");
    const isKnown = (each: Renewal) => each.expiresAt === expiresAt && each.what === "token";
    // Each region that has seen the token in use names it.
    if (this.renewals.some(isKnown)) return;
    const alert = /^holdfast_health_findings\{check="expiry",status="warning".*\} [1-9]/m;
    assert.match(await company.metrics(region), alert, "the alert fires too");

    const commands = Array.from(Remedy.matchAll(/"holdfast ([^"]+)"/g), ([, line = ""]) => line);
    const daysAhead = (expiresAt - company.calendar.now()) / dayMs;
    const note = (what: Renewal["what"]) =>
      this.renewals.push({ region, what, expiresAt, daysAhead });
    const [first = "", second = ""] = commands;
    if (first.startsWith("access token create")) {
      note("token");
      await company.deploy(String((await company.json(region, first))["Token"]));
      this.#afterDeployment.push(() => company.json(region, second));
    } else if (first.startsWith("cluster rotate-ca")) {
      note("CA");
      await this.#rotateCa(region, commands);
    } else {
      assert.match(Remedy, /Replace .*standby\.pem/, Message);
      note("certificate");
      await company.issueStandbyCertificate();
      // The node reads its files every ten seconds.
      await eventually(async () => {
        const { stdout } = await company.holdfast(region, "doctor");
        return !stdout.includes(Message);
      });
    }
  }

  async #rotateCa(region: Region, [prepare = "", ...rest]: readonly string[]): Promise<void> {
    const company = this.#company;
    const bundle = company.at("bundle.pem");
    await company.json(region, prepare.replace("ca.pem", bundle));
    const trusted = [company.trustFile(region), bundle].map((file) => readFileSync(file, "utf8"));
    writeFileSync(company.trustFile(region), trusted.join(""));
    for (const line of rest) this.#afterDeployment.push(() => company.json(region, line));
  }
}

/** When weeks pass in an instant, a node needs a moment to renew its own certificates. */
function isAutomatic(remedy: string): boolean {
  return remedy.includes("renews it");
}
