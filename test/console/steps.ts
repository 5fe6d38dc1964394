// What a user does with the console's dialogs, selections and wizards.
import type { Locator, Page } from "playwright-core";
import { button } from "./actions.ts";

/** The one that is open. */
export function dialogOf(page: Page): Locator {
  return page.getByRole("dialog").filter({ visible: true });
}

/** Opens a dialog, fills its fields by their labels, and presses its button. */
export async function submitDialog(
  page: Page,
  [opener, action = opener]: readonly [string, string?],
  fields: Readonly<Record<string, string>> = {},
): Promise<void> {
  await button(page, opener).click();
  const dialog = dialogOf(page);
  for (const [label, value] of Object.entries(fields)) {
    const input = dialog.getByLabel(label).first();
    await input.fill(value);
    // Suggestions would cover the button.
    await input.blur();
  }
  await button(dialog, action).click();
}

export async function choose(page: Page, label: string, option: string): Promise<void> {
  await page.getByRole("button", { name: new RegExp(`^${label}`) }).click();
  await page.getByRole("option", { name: new RegExp(`^${option}`) }).click();
}

export function shown(within: Page | Locator, text: string | RegExp): Promise<void> {
  return within.getByText(text).filter({ visible: true }).first().waitFor();
}
