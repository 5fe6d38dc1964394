// The choice of the prefixes to compare. It is kept in the URL, so a comparison can be shared.
import Alert from "@cloudscape-design/components/alert";
import Autosuggest from "@cloudscape-design/components/autosuggest";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Token from "@cloudscape-design/components/token";
import { useState, type ReactNode } from "react";
import { Navigate, useSearchParams } from "react-router";
import { nameProblem } from "../../base/import-plan.ts";
import { folderOf } from "../secrets/folders.ts";
import { useCall } from "../ui/calls.ts";
import { Empty, Loaded } from "../ui/states.tsx";
import { leasedIn, maxPrefixes, useColumns } from "./load.ts";
import { Comparison } from "./table.tsx";

function withoutSlash(prefix: string): string {
  return prefix.trim().replace(/\/+$/, "");
}

export function Prefixes(): ReactNode {
  const [parameters, setParameters] = useSearchParams();
  const given = parameters.getAll("prefix").map(withoutSlash).filter(Boolean);
  const prefixes = [...new Set(given)].slice(0, maxPrefixes);
  const folder = parameters.get("folder");
  const query = useColumns(prefixes);
  if (folder !== null) return <FromFolder folder={folder} />;
  const choose = (prefix: string[]): void => {
    setParameters({ prefix });
  };
  return (
    <SpaceBetween size="l">
      <div className="row">
        {prefixes.map((prefix) => (
          <Token
            key={prefix}
            label={prefix}
            dismissLabel={`Remove ${prefix}`}
            onDismiss={() => {
              choose(prefixes.filter((each) => each !== prefix));
            }}
          />
        ))}
        {prefixes.length < maxPrefixes && <AddPrefix chosen={prefixes} onChoose={choose} />}
      </div>
      {prefixes.length < 2 ? (
        <Container>
          <Empty title="Choose two or more prefixes">
            For example shop/dev, shop/staging and shop/prod.
          </Empty>
        </Container>
      ) : (
        <Loaded query={query}>
          {(columns) => (
            <SpaceBetween size="s">
              {columns
                .filter(({ isPartial }) => isPartial)
                .map(({ prefix }) => (
                  <Alert key={prefix} type="warning">
                    You may not see all secrets in {prefix}/, so some that are shown as missing may
                    exist.
                  </Alert>
                ))}
              {leasedIn(columns).length > 0 && (
                <Alert>
                  Leased secrets have no stored value, and are not read:{" "}
                  {leasedIn(columns).join(", ")}
                </Alert>
              )}
              <Comparison key={prefixes.join()} columns={columns} />
            </SpaceBetween>
          )}
        </Loaded>
      )}
    </SpaceBetween>
  );
}

/** Starts with a folder's sub-folders, or if it has few, with the folder and its siblings. */
function FromFolder({ folder }: { readonly folder: string }): ReactNode {
  const inside = useCall("ListFolder", { prefix: folder });
  const beside = useCall("ListFolder", { prefix: folderOf(withoutSlash(folder)) });
  const redirect = (folders: readonly string[]): ReactNode => {
    const query = folders.slice(0, maxPrefixes).map((each) => ["prefix", withoutSlash(each)]);
    return <Navigate replace to={`/compare?${new URLSearchParams(query).toString()}`} />;
  };
  return (
    <Loaded query={inside}>
      {({ folders, secretList }) =>
        folders.length > Math.max(1, secretList.length) ? (
          redirect(folders)
        ) : (
          <Loaded query={beside}>
            {(page) => redirect([...new Set([folder, ...page.folders])])}
          </Loaded>
        )
      }
    </Loaded>
  );
}

interface AddPrefixProps {
  readonly chosen: readonly string[];
  readonly onChoose: (prefixes: string[]) => void;
}

function AddPrefix({ chosen, onChoose }: AddPrefixProps): ReactNode {
  const [typed, setTyped] = useState("");
  const parent = folderOf(typed || (chosen.at(-1) ?? ""));
  const enabled = parent === "" || nameProblem(parent) === undefined;
  const folders = useCall("ListFolder", { prefix: parent }, { enabled }).data?.folders ?? [];
  return (
    <form
      className="row"
      onSubmit={(event) => {
        event.preventDefault();
        onChoose([...chosen, withoutSlash(typed)]);
        setTyped("");
      }}
    >
      <div className="search">
        <Autosuggest
          ariaLabel="Prefix"
          placeholder="A folder or a secret's name"
          hideEnteredTextOption
          options={folders
            .filter((each) => !chosen.includes(withoutSlash(each)))
            .map((value) => ({ value }))}
          value={typed}
          onChange={({ detail }) => {
            setTyped(detail.value);
          }}
        />
      </div>
      <Button disabled={withoutSlash(typed) === ""}>Add</Button>
    </form>
  );
}
