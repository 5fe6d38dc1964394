// The fields with which a person chooses the variables that a sync copies.
import type { SyncSelection } from "../../generated/public-contract.ts";
import type { Field, Values } from "../ui/form.tsx";

type Key = "variables" | "names";

export function describeSelectionFields(selection?: SyncSelection): Record<Key, Field> {
  const { only = [], except = [] } = selection ?? {};
  const names = only.length > 0 ? only.filter((name) => !except.includes(name)) : except;
  const otherwise = except.length > 0 ? "except" : "all";
  return {
    variables: {
      label: "Variables",
      choices: [
        { value: "all", label: "All" },
        { value: "only", label: "Only some (--only)" },
        { value: "except", label: "All but some (--except)" },
      ],
      initial: only.length > 0 ? "only" : otherwise,
    },
    names: {
      label: "Their names",
      description: "Separate them with commas or spaces.",
      initial: names.join(", "),
      when: ({ variables }) => variables !== "all",
    },
  };
}

/** Returns undefined while the form lacks the names, because an empty list would select all. */
export function toSelection(values: Partial<Values<Key>>): SyncSelection | undefined {
  if (values.variables === "all") return { only: [], except: [] };
  const names = values.names?.split(/[\s,]+/).filter(Boolean) ?? [];
  if (names.length === 0) return undefined;
  return values.variables === "only" ? { only: names, except: [] } : { only: [], except: names };
}
