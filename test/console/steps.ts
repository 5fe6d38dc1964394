// What a user does with the console's dialogs, selections and wizards.
import type { Locator, Page, Request } from "playwright-core";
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

/**
 * Changes the screen as the back button does: loading the application again takes far longer.
 * React keeps the old screen until the new one is ready, so a known page goes between the two.
 */
export async function navigate(page: Page, path: string): Promise<void> {
  const go = (to: string) =>
    page.evaluate(`history.pushState({ ...history.state }, "", "/console${to}");
      dispatchEvent(new PopStateEvent("popstate"));`);
  const between = page.getByRole("heading", { level: 1, name: "Page not found" });
  await go("/nowhere");
  await between.waitFor();
  await go(path);
  await between.waitFor({ state: "hidden" });
}

/** Returns a function that waits until the page has stopped calling the API and loading code. */
export function watchCalls(page: Page): () => Promise<void> {
  const pending = new Set<Request>();
  page.on("request", (request) => {
    if (/\/api\/call\/|\/assets\//.test(request.url())) pending.add(request);
  });
  page.on("requestfinished", (request) => pending.delete(request));
  page.on("requestfailed", (request) => pending.delete(request));
  // A call of the previous document may never be reported as finished.
  page.on("domcontentloaded", () => {
    pending.clear();
  });
  return async () => {
    await page.getByRole("heading", { level: 1 }).waitFor();
    for (let quiet = 0; quiet < 3; quiet = pending.size > 0 ? 0 : quiet + 1) {
      await page.waitForTimeout(60);
    }
  };
}
