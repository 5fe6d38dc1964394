// The environments of an application that were deleted, and can still be brought back.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import { useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { definedFolder } from "../../contract/environment-definition.ts";
import { pagesOf } from "../../contract/pages.ts";
import { read } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { Time } from "../ui/time.tsx";
import { UndoDialog } from "./undo-dialog.tsx";

interface Deletion {
  readonly home: string;
  readonly at: number;
}

/** Previews are deleted all the time, so they must not push the other notices out. */
const maxShown = 3;

async function listDeletions(prefix: string): Promise<readonly Deletion[]> {
  const pages = pagesOf((nextToken) => read("ListDeletedSecrets", { prefix, nextToken }));
  const deletions = (await Array.fromAsync(pages))
    .flatMap(({ deletedSecrets }) => deletedSecrets)
    .flatMap(({ name = "", deletedDate: at = 0 }) => {
      const home = definedFolder(name);
      return home === undefined ? [] : { home, at };
    });
  const newestFirst = deletions.toSorted((one, other) => other.at - one.at);
  const byDepth = Map.groupBy(newestFirst, ({ home }) => home.split("/").length);
  return [...byDepth.values()].flatMap((each) => each.slice(0, maxShown));
}

export function DeletedEnvironments({ folder }: { readonly folder: string }): ReactNode {
  const { data: deletions = [] } = useQuery({
    queryKey: ["ListDeletedSecrets", "environments", folder],
    queryFn: () => listDeletions(folder),
    enabled: useCan("ListDeletedSecrets") === true,
  });
  return deletions.map((each) => <Notice key={each.home} {...each} />);
}

function Notice({ home, at }: Deletion): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const toggle = (): void => {
    setOpen(!isOpen);
  };
  const undo = useCan("RestoreSecret", `${home}.environment`) && (
    <Button ariaLabel={`Undo the deletion of ${home}`} onClick={toggle}>
      Undo
    </Button>
  );
  return (
    <>
      <Alert action={undo}>
        {home} was deleted <Time at={at} />.
      </Alert>
      {isOpen && <UndoDialog folder={home} scope={{ kind: "deletion", at }} onClose={toggle} />}
    </>
  );
}
