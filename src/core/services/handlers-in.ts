// An export of a module that has an operation's name in camelCase handles that operation. The
// compiler checks its type.
import { type PublicOperationName, publicOperationNames } from "../../contract/operations.ts";
import type { Handler, HandlersFor } from "./operation-call.ts";

type Exports = { readonly [Name in PublicOperationName as Uncapitalize<Name>]?: Handler<Name> };
type ExportedBy<Module> = Module extends unknown ? Capitalize<keyof Module & string> : never;

export function handlersIn<Modules extends readonly Exports[]>(
  ...modules: Modules
): HandlersFor<ExportedBy<Modules[number]> & PublicOperationName> {
  const exported = Object.assign({}, ...modules) as Exports;
  return Object.fromEntries(
    publicOperationNames.flatMap((name) => {
      const handler = exported[(name.charAt(0).toLowerCase() + name.slice(1)) as keyof Exports];
      return handler === undefined ? [] : [[name, handler]];
    }),
  ) as never;
}
