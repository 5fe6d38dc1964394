// A passphrase or a share that a command cannot do without.
import { HiddenPrompt } from "../base/hidden-prompt.ts";
import { UsageError } from "./usage-error.ts";

export class SecretAsker extends HiddenPrompt {
  /** Throws `UsageError` when nothing comes. */
  override async ask(question: string): Promise<string> {
    const typed = await super.ask(question);
    if (typed !== "") return typed;
    throw new UsageError("Nothing was typed, and nothing was changed");
  }
}
