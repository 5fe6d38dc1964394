// A database login and the secrets around it, in a node in memory. No database is contacted.
import { definitionTag } from "../../../src/contract/environment-definition.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { serviceNode, token, type ServiceNode } from "../../core/services/service-node.ts";

export type Values = Readonly<Record<string, string>>;

export const password = "first-password";

export function loginWith(fields: object = {}): string {
  const server = { engine: "postgres", host: "127.0.0.1", port: 5432 };
  return JSON.stringify({ ...server, username: "app", password, ...fields });
}

export function urlAt(address: string, writtenPassword = password): string {
  return `postgres://app:${writtenPassword}@${address}/shop`;
}

export async function nodeWith(values: Values): Promise<ServiceNode> {
  const node = await serviceNode();
  for (const [name, secretString] of Object.entries(values)) {
    const tags = name.endsWith(".environment") ? [{ key: definitionTag, value: "" }] : [];
    await node.call("CreateSecret", { name, clientRequestToken: token(1), secretString, tags });
  }
  return node;
}

/** Adds a user who may do everything but `action` on the secrets whose names have `prefix`. */
export async function userWithout(
  node: ServiceNode,
  action: string,
  prefix = "",
): Promise<Principal> {
  const statements = [
    { Effect: "Allow", Action: "*", Resource: "*" },
    { Effect: "Deny", Action: action, Resource: `arn:aws:secretsmanager:*:*:secret:${prefix}*` },
  ];
  return (await addUser(node, "limited", { statements })).principal;
}
