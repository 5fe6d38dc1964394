// Light or dark: the user's choice, otherwise the system's. It is all that the console stores.
import {
  borderRadiusButton,
  borderRadiusContainer,
  borderWidthButton,
} from "@cloudscape-design/design-tokens";
import { applyMode, Mode } from "@cloudscape-design/global-styles";
import { createStore } from "../ui/store.ts";

const key = "holdfast-theme";
const system = matchMedia("(prefers-color-scheme: dark)");

export const theme = createStore(Mode.Light);

function apply(mode: Mode): void {
  applyMode(mode);
  theme.set(mode);
}

function stored(): string | null {
  try {
    return localStorage.getItem(key);
  } catch {
    // The browser is set to block storage.
    return null;
  }
}

function applyPreferred(): void {
  const preferred = stored() ?? (system.matches ? "dark" : "light");
  apply(preferred === "dark" ? Mode.Dark : Mode.Light);
}

export function toggleTheme(): void {
  apply(theme.get() === Mode.Dark ? Mode.Light : Mode.Dark);
  try {
    localStorage.setItem(key, theme.get());
  } catch {
    // Then the choice lasts until the page is loaded again.
  }
}

// Cloudscape's own theming adds a <style> element, which the content security policy forbids.
for (const [reference, value] of [
  [borderRadiusButton, "8px"],
  [borderRadiusContainer, "12px"],
  [borderWidthButton, "1px"],
] as const) {
  document.body.style.setProperty(/--[\w-]+/.exec(reference)?.[0] ?? "", value);
}

applyPreferred();
system.addEventListener("change", applyPreferred);
