// People, groups, users and roles: fields that complete their names, and how one is shown.
import { findByBareName } from "../../features/grants/shared/bare-names.ts";
import Autosuggest from "@cloudscape-design/components/autosuggest";
import SpaceBetween from "@cloudscape-design/components/space-between";
import TokenGroup from "@cloudscape-design/components/token-group";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { loadSession, type Session } from "../sign-in/session.ts";
import { breakable } from "./breakable.tsx";
import { can, useCan } from "./can.ts";
import type { InputProps } from "./form.tsx";
import { personPath, shownName } from "./links.ts";
import { PageLink } from "./text.tsx";
import { readWholeList, useWholeList, type ItemOf, type Listing } from "./whole-list.ts";

interface Suggestion {
  readonly value: string;
  readonly description?: string;
}

const maxSuggested = 50;

export function useSession(): UseQueryResult<Session> {
  return useQuery({ queryKey: ["session"], queryFn: loadSession });
}

/** Returns the one holder of these kinds that has the name, among those that the user may list. */
async function findListed(name: string, kinds: RegExp): Promise<string | undefined> {
  const list = async <Op extends Listing>(operation: Op) =>
    (await can(operation)) ? (await readWholeList(operation)).items : [];
  const [people, groups, principals, grants] = await Promise.all([
    list("ListPeople"),
    list("ListGroups"),
    list("ListPrincipals"),
    list("ListGrants"),
  ]);
  const names = [
    ...people.flatMap((each) => [each.who, ...each.groups]),
    ...groups.map(({ group }) => group),
    ...principals.map(({ principal }) => principal),
    ...grants.map(({ holder }) => holder),
  ].flatMap((each = "") => (kinds.test(each) ? each : []));
  const [first, ...others] = findByBareName(name, names);
  if (others.length > 0) throw new Error(`Write ${[first, ...others].join(" or ")}.`);
  return first;
}

/** A name that nobody has yet is a group of the identity provider, and such an address a person. */
export async function holderNamed(typed: string): Promise<string> {
  const name = typed.trim();
  if (/^(?:\*$|arn:|(?:user|role|group|[^:/]+:(?:person|group))\/)/.test(name)) return name;
  const listed = await findListed(name, /^(?!readers\/)/);
  if (listed !== undefined) return listed;
  const { sso = [] } = await loadSession();
  const forms = sso.map(
    ({ provider }) => `${provider}:${name.includes("@") ? "person" : "group"}/${name}`,
  );
  const [only, second] = forms;
  if (only !== undefined && second === undefined) return only;
  const options = only === undefined ? [`group/${name}`, `user/${name}`] : forms;
  throw new Error(`Write ${options.join(" or ")}.`);
}

function useListed<Op extends Listing>(operation: Op): readonly ItemOf<Op>[] {
  return useWholeList(operation, { enabled: useCan(operation) === true }).data?.items ?? [];
}

/** Whatever the user may list. */
function useSuggestions(): readonly Suggestion[] {
  const people = useListed("ListPeople");
  const others = [
    ...new Set(people.flatMap(({ groups }) => groups)),
    ...useListed("ListGroups").map(({ group = "" }) => group),
    ...useListed("ListPrincipals").map(({ principal = "" }) => principal),
  ];
  return [
    ...people.map(({ who = "", name, address, addressState }) => ({
      value: who,
      description: [name, addressState !== "verified" && address && `claims ${address}`]
        .filter(Boolean)
        .join(", "),
    })),
    ...others.map((value) => ({ value })),
  ];
}

/** Completes a name in a field that asks about a person, a user or a role. */
export async function whoNamed(typed: string): Promise<string> {
  const name = typed.trim();
  if (name.includes("/") || name.startsWith("arn:")) return name;
  const listed = await findListed(name, /^(?:user|role|[^:/]+:person)\//);
  return listed ?? (name.includes("@") ? await holderNamed(name) : `user/${name}`);
}

function useWhoSuggestions(): readonly Suggestion[] {
  return useSuggestions().filter(({ value }) => !/^(?:[^:/]+:)?group\//.test(value));
}

interface SuggestProps extends InputProps {
  readonly suggestions: readonly Suggestion[];
  readonly ariaLabel?: string;
  readonly placeholder?: string;
  readonly onDone?: (value: string) => void;
}

function Suggest({ suggestions, value, onChange, onDone, ...label }: SuggestProps): ReactNode {
  const matches = suggestions.filter((each) =>
    `${each.value} ${each.description ?? ""}`.toLowerCase().includes(value.toLowerCase()),
  );
  // The suggestions would only cover the next field.
  const isComplete = matches.every((each) => each.value.replace(/^[^:/]+:\w+\//, "") === value);
  return (
    <Autosuggest
      placeholder="Type a group's name or an address"
      {...label}
      value={value}
      options={isComplete ? [] : matches.slice(0, maxSuggested)}
      filteringType="manual"
      hideEnteredTextOption
      expandToViewport
      onChange={({ detail }) => {
        onChange(detail.value);
      }}
      onSelect={({ detail }) => onDone?.(detail.value)}
    />
  );
}

/** Anyone who can hold a grant. */
export function HolderInput(props: Omit<SuggestProps, "suggestions">): ReactNode {
  return <Suggest {...props} suggestions={useSuggestions()} />;
}

/** A person, a user or a role. */
export function WhoInput(props: InputProps): ReactNode {
  return (
    <Suggest {...props} suggestions={useWhoSuggestions()} placeholder="Type an address or a name" />
  );
}

/** The value has one holder on each line. What is typed counts too, even if it is not chosen. */
export function HoldersInput({ value, onChange }: InputProps): ReactNode {
  const [typed, setTyped] = useState("");
  const lines = value.split("\n");
  const chosen = (typed === "" ? lines : lines.slice(0, -1)).filter((line) => line !== "");
  const change = (holders: readonly string[], rest: string): void => {
    setTyped(rest);
    // Naming someone means that it is no longer for everyone.
    const isNarrowed = chosen.includes("*") && (rest !== "" || holders.length > chosen.length);
    const kept = holders.filter((each) => !isNarrowed || each !== "*");
    onChange([...new Set(kept), ...(rest === "" ? [] : [rest])].join("\n"));
  };
  return (
    <SpaceBetween size="xxs">
      <Suggest
        suggestions={useSuggestions().filter((each) => !chosen.includes(each.value))}
        value={typed}
        onChange={(text) => {
          // A space after a name ends it. The name of a provider's group may have spaces.
          if (/^\s*(?:\*|(?:user|role|group|\S+:person)\/\S+) $/.test(text)) {
            change([...chosen, text.trim()], "");
          } else change(chosen, text);
        }}
        onDone={(holder) => {
          change([...chosen, holder], "");
        }}
      />
      <TokenGroup
        items={chosen.map((label) => ({ label, dismissLabel: `Remove ${label}` }))}
        onDismiss={({ detail }) => {
          change(chosen.toSpliced(detail.itemIndex, 1), typed);
        }}
      />
    </SpaceBetween>
  );
}

/** A person links to their page. */
export function HolderName({ holder }: { readonly holder: string }): ReactNode {
  const isLinked = useCan("ListPeople") === true && /^[^:/]+:person\//.test(holder);
  return isLinked ? (
    <PageLink to={personPath(holder)}>{shownName(holder)}</PageLink>
  ) : (
    <span className="wrap" title={holder}>
      {breakable(shownName(holder))}
    </span>
  );
}
