// The mode and the owner of a rendered file, as options and the agent's configuration give them.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { TextError } from "./text.ts";

/** An absent field leaves that attribute of the file unchanged. */
export interface FileSettings {
  readonly mode?: number;
  readonly uid?: number;
  readonly gid?: number;
  /** An existing file that its group can read needs no `mode`. */
  readonly keepsGroupAccess?: true;
}

export interface ModeAndOwner {
  /** In octal. */
  readonly mode?: string | undefined;
  /** USER, USER:GROUP or :GROUP, by name or ID. */
  readonly owner?: string | undefined;
}

/** Throws `TextError`. */
export function fileSettings({ mode, owner }: ModeAndOwner): FileSettings {
  if (mode !== undefined && !/^0?[0-7]{3}$/.test(mode)) {
    throw new TextError("the mode must have three octal digits, such as 0640");
  }
  return {
    ...(mode !== undefined && { mode: Number.parseInt(mode, 8) }),
    ...(owner !== undefined && ownerOf(owner)),
  };
}

function ownerOf(owner: string): FileSettings {
  const [, user, group] = /^(\w[\w.@$-]{0,255})?(?::(\w[\w.@$ -]{0,255}))?$/.exec(owner) ?? [];
  if ((user ?? group) === undefined) {
    throw new TextError("the owner must be USER, USER:GROUP or :GROUP");
  }
  return {
    ...(user !== undefined && { uid: idOf("passwd", user) }),
    ...(group !== undefined && { gid: idOf("group", group) }),
  };
}

function idOf(database: "passwd" | "group", name: string): number {
  if (/^\d{1,10}$/.test(name) && Number(name) < 2 ** 32 - 1) return Number(name);
  const rows = entries(database, name).split("\n");
  const [, , id] = rows.find((row) => row.startsWith(`${name}:`))?.split(":") ?? [];
  if (id !== undefined) return Number(id);
  throw new TextError(
    `there is no ${database === "group" ? "group" : "user"} "${name}"; use a numeric ID`,
  );
}

/** getent also knows the accounts of a directory service. */
function entries(database: string, name: string): string {
  try {
    return execFileSync("getent", [database, name], { encoding: "utf8", timeout: 5_000 });
  } catch {
    return existsSync(`/etc/${database}`) ? readFileSync(`/etc/${database}`, "utf8") : "";
  }
}
