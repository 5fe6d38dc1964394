import assert from "node:assert/strict";
import {
  findQuestion,
  noConsent,
  sendWithConsent,
  type Ask,
  type Consent,
} from "../../src/contract/consent.ts";
import { overrideAdvice } from "../../src/contract/errors/environments.ts";
import { hazard } from "../../src/contract/hazards.ts";

const broken = hazard("environments_broken", { message: "dev stops.", environment: "shop/dev/" });
const emptied = hazard("value_emptied", { name: "KEY", environment: "shop/dev/" });
const stops = (environment?: string) =>
  hazard("environment_protected", { message: "It stops.", environment, isProtected: true });

describe("consent to hazards", () => {
  it("lets a change without hazards go on", () => {
    assert.equal(findQuestion([], noConsent), undefined);
  });

  it("does not let force pass the hazard of a protected environment", () => {
    const question = findQuestion([broken, stops("shop/prod/")], { ...noConsent, force: true });
    assert.deepEqual(question?.hazards, [stops("shop/prod/")]);
    assert.equal(question.word, "shop/prod");
  });

  it("does not let the override pass the hazard of another environment", () => {
    const given = { ...noConsent, overrideProtection: true };
    const question = findQuestion([broken, stops("shop/prod/")], given);
    assert.deepEqual(question?.hazards, [broken]);
    assert.equal(question.word, undefined);
  });

  it("asks for the word override if the environment is hidden or one of several", () => {
    assert.equal(findQuestion([stops(undefined)], noConsent)?.word, "override");
    assert.equal(findQuestion([stops("a/prod/"), stops("b/prod/")], noConsent)?.word, "override");
  });

  it("keeps the server's check for breaks after a person has accepted another hazard", () => {
    assert.deepEqual(findQuestion([emptied], noConsent)?.answer, noConsent);
  });

  it("asks about each rejection of the server once, and then repeats the request", async () => {
    const asked: string[] = [];
    const reject = (code: string, message: string) =>
      Promise.reject(Object.assign(new Error(message), { code }));
    const send = ({ force, overrideProtection }: Consent) => {
      if (!overrideProtection) return reject("environment_protected", `A.${overrideAdvice}`);
      return force ? Promise.resolve("sent") : reject("environments_broken", "B.");
    };
    const ask: Ask = ({ hazards }) => Promise.resolve(asked.push(hazards[0].message));
    assert.equal(await sendWithConsent(send, noConsent, ask), "sent");
    assert.deepEqual(asked, ["A.", "B."]);
  });

  it("rethrows a rejection that the caller has accepted already", async () => {
    const error = Object.assign(new Error("B."), { code: "environments_broken" });
    const given = { ...noConsent, force: true };
    await assert.rejects(
      sendWithConsent(
        () => Promise.reject(error),
        given,
        () => assert.fail("asked"),
      ),
      error,
    );
  });
});
