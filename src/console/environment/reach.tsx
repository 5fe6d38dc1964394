// Says which environments get a change to a folder's variables.
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { pagesOf } from "../../contract/pages.ts";
import { read } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";

interface Props {
  readonly source: string;
  /** Further environments are only counted. */
  readonly max?: number;
}

export function Reach({ source, max = Infinity }: Props): ReactNode {
  const mayList = useCan("ListEnvironments");
  const seesAll = useCan("DescribeSecret", "any/NEW_VARIABLE") !== false;
  const { data: names = [], isError } = useQuery({
    queryKey: ["ListEnvironments", "including", source],
    queryFn: async () => {
      const all = [];
      const pages = pagesOf((nextToken) => read("ListEnvironments", { source, nextToken }));
      for await (const page of pages) all.push(...page.environments);
      return all.map(({ prefix = "" }) => prefix);
    },
    enabled: mayList === true,
  });
  if (isError || mayList === false) {
    return <div>A change in {source} reaches every environment that includes it.</div>;
  }
  return (
    names.length > 0 && (
      <div>
        A change in {source} reaches {names.slice(0, max).join(", ")}
        {names.length > max && ` and ${names.length - max} more`}, except where it is overridden.
        {!seesAll && " It may also reach environments that you cannot see."}
      </div>
    )
  );
}
