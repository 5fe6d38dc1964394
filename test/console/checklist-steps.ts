// What a user does with the checklist of a leaver or a theft.
import { readFile } from "node:fs/promises";
import type { Page } from "playwright-core";
import { button } from "./actions.ts";
import { shown } from "./steps.ts";

export const box = (page: Page, name: string) => page.getByRole("checkbox", { name });
export const load = (page: Page, content: string | Buffer) =>
  page
    .locator("input[type=file]")
    .setInputFiles({ name: "list.txt", mimeType: "text/plain", buffer: Buffer.from(content) });

export async function accept(page: Page, tally: string | RegExp): Promise<void> {
  await button(page, "Accept selected").click();
  await shown(page, tally);
}

export async function download(page: Page) {
  const [file] = await Promise.all([
    page.waitForEvent("download"),
    button(page, "Download list").click(),
  ]);
  const path = await file.path();
  return { path, text: await readFile(path, "utf8") };
}
