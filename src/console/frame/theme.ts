// Light or dark: the user's choice, otherwise the system's. It is all that the console stores.
import { applyMode, Mode } from "@cloudscape-design/global-styles";

const key = "holdfast-theme";
const system = matchMedia("(prefers-color-scheme: dark)");

let current = Mode.Light;

function apply(mode: Mode): void {
  applyMode(mode);
  current = mode;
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
  apply(current === Mode.Dark ? Mode.Light : Mode.Dark);
  try {
    localStorage.setItem(key, current);
  } catch {
    // Then the choice lasts until the page is loaded again.
  }
}

applyPreferred();
system.addEventListener("change", applyPreferred);
