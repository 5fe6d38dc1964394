// The Activity tab of a folder. An environment has a history of its own, an application offers
// those of its environments, and any other folder lists the changes of its secrets.
import FormField from "@cloudscape-design/components/form-field";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { useWholeList } from "../ui/whole-list.ts";
import { Choice } from "../ui/fields.tsx";
import { useParameter } from "../ui/search.ts";
import { Loaded } from "../ui/states.tsx";
import { DeletedEnvironments } from "./deleted-environments.tsx";
import { EnvironmentHistory } from "./environment-history.tsx";
import { SecretActivity } from "./secret-activity.tsx";

const allSecrets = "*";

export function ActivityTab({ folder }: { readonly folder: string }): ReactNode {
  return folder.endsWith("/") ? <OfFolder folder={folder} /> : <SecretActivity folder={folder} />;
}

function OfFolder({ folder }: { readonly folder: string }): ReactNode {
  const query = useWholeList("ListEnvironments", { request: { prefix: folder } });
  return (
    <Loaded query={query}>
      {({ items: environments }) => {
        const homes = environments.map(({ prefix }) => String(prefix));
        if (homes.includes(folder)) return <EnvironmentHistory home={folder} />;
        if (homes.length === 0) return <SecretActivity folder={folder} />;
        return (
          <div className="stack">
            <DeletedEnvironments folder={folder} />
            <OfApplication folder={folder} homes={homes} />
          </div>
        );
      }}
    </Loaded>
  );
}

function OfApplication(props: {
  readonly folder: string;
  readonly homes: readonly string[];
}): ReactNode {
  const { folder, homes } = props;
  const [wanted, setWanted] = useParameter("history");
  const usual = homes.find((each) => /\/prod(?:uction)?\/$/.test(each)) ?? String(homes[0]);
  const chosen = [...homes, allSecrets].includes(wanted) ? wanted : usual;
  const options = Object.fromEntries(homes.map((each) => [each, each.slice(folder.length, -1)]));
  const choice = (
    <FormField label="Environment">
      <Choice<string>
        options={{ ...options, [allSecrets]: "All stored secrets" }}
        value={chosen}
        onChange={setWanted}
      />
    </FormField>
  );
  if (chosen !== allSecrets) {
    return <EnvironmentHistory key={chosen} home={chosen} choice={choice} />;
  }
  return (
    <SpaceBetween size="m">
      {choice}
      <SecretActivity folder={folder} />
    </SpaceBetween>
  );
}
