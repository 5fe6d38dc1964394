// The grid asks about the same hazards of variables as the command line, in the same words.
import assert from "node:assert/strict";
import { it } from "mocha";
import { createApplication, harmfulValues } from "../support/variable-hazards.ts";
import { button, storedValue } from "./actions.ts";
import { describeConsole } from "./browser.ts";
import { review, save, typeInto } from "./grid-steps.ts";
import { dialogOf } from "./steps.ts";

describeConsole("hazards of variables", (harness) => {
  for (const [code, cell, value, message] of harmfulValues) {
    it(`saves in spite of ${code} only once the user has accepted it`, async () => {
      const app = code.replaceAll("_", "-");
      await createApplication(harness.client, app);
      const before = await storedValue(harness, `${app}/${cell}`);
      const page = await harness.open(`/secrets?folder=${app}/${cell.replace(/\w+$/, "")}`);
      // An empty field leaves an unread secret as it is.
      await typeInto(page, `${app}/${cell}`, value.replace("APP", app) || " ");
      await review(page);

      const dialog = dialogOf(page);
      await dialog.getByRole("alert").getByText(message).first().waitFor();
      assert.ok(await button(dialog, "Save 1 change").isDisabled());
      if (cell.startsWith("prod/")) await dialog.getByLabel("To override").fill(`${app}/prod`);
      else await dialog.getByLabel("Go on anyway").check();
      await save(page, 1);

      assert.notEqual(await storedValue(harness, `${app}/${cell}`), before);
    });
  }
});
