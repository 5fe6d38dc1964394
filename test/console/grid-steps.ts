// What a user does with the grid, and how many clicks it takes.
import type { Locator, Page } from "playwright-core";
import { button, confirm } from "./actions.ts";

export function rowOf(page: Page, name: string): Locator {
  const header = page.getByRole("rowheader").getByText(name, { exact: true });
  return page.getByRole("row").filter({ has: header });
}

/** `cell` is a folder and a variable's name. The focus stays in it. */
export async function typeInto(page: Page, cell: string, value: string): Promise<void> {
  await button(page, `Edit ${cell}`).click();
  await page.getByLabel(`Value of ${cell}`, { exact: true }).fill(value);
}

/** Types a line such as `NAME=value` into the box that adds a variable. */
export async function addLine(page: Page, line: string): Promise<void> {
  await page.getByLabel("New variable").fill(line);
  await page.keyboard.press("Enter");
}

export function review(page: Page): Promise<void> {
  return page.getByRole("button", { name: /^(Review|Propose) (\d+ )?changes?$/ }).click();
}

export function save(page: Page, count: number): Promise<void> {
  return confirm(page, `Save ${count} change${count === 1 ? "" : "s"}`);
}

export async function importFile(
  page: Page,
  content: string | Buffer,
  name = ".env",
): Promise<void> {
  const chooser = page.waitForEvent("filechooser");
  await page.getByText("Import", { exact: true }).first().click();
  await (await chooser).setFiles({ name, mimeType: "", buffer: Buffer.from(content) });
}

export async function promote(page: Page, names: readonly string[], way: string): Promise<void> {
  for (const name of names) await page.getByLabel(`Select ${name}`, { exact: true }).check();
  await button(page, "Promote").click();
  await page.getByRole("menuitem", { name: way }).click();
}

/** As the page itself counts them. */
export async function clicksOf(page: Page, task: () => Promise<void>): Promise<number> {
  await page.evaluate(`window.clicks = 0;
    window.counting ??= addEventListener("pointerdown", () => (window.clicks += 1), true) ?? true`);
  await task();
  return page.evaluate<number>("window.clicks");
}
