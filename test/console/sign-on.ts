// Single sign-on in the browser, with a provider that is registered as `company`.
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import type { Background } from "../cli/background.ts";
import { link } from "./actions.ts";
import type { Harness } from "./browser.ts";
import type { IdentityProvider } from "./identity-provider.ts";

export async function signOn(
  harness: Harness,
  { issuer }: IdentityProvider,
  account: string,
  path = "/",
): Promise<Page> {
  const port = /#cli=(\d+)/.exec(path)?.[1];
  const origins = port === undefined ? [issuer] : [issuer, `http://127.0.0.1:${port}`];
  const page = await harness.open(path, { token: null, origins });
  await page.getByRole("button", { name: /with company/ }).click();
  await link(page, account).click();
  await page.waitForURL((url) => url.origin !== issuer);
  return page;
}

/** Opens the link that a running `holdfast login --sso` prints, and waits until it has exited. */
export async function completeLogin(
  harness: Harness,
  provider: IdentityProvider,
  account: string,
  login: Background,
): Promise<void> {
  await login.prints(/#cli=\S+\n/);
  await signOn(harness, provider, account, `/${/#cli=\S+/.exec(login.stderr)?.[0]}`);
  assert.equal(await login.ending, 0, login.stderr);
}
