// The routes below /secrets.
import { lazy, type ReactNode } from "react";
import { Route, Routes } from "react-router";
import { Redirect } from "../ui/redirect.tsx";
import { useCan } from "../ui/can.ts";
import { PermittedPage } from "../ui/page.tsx";
import { useParameter } from "../ui/search.ts";
import { FolderPage } from "./folder-page.tsx";
import { folderPath } from "../ui/folders.ts";

const Create = lazy(async () => ({ default: (await import("./create.tsx")).CreateSecret }));
const Deleted = lazy(async () => ({ default: (await import("./deleted.tsx")).DeletedSecrets }));

export function Screen(): ReactNode {
  const [folder] = useParameter("folder");
  const mayCreate = useCan("CreateSecret");
  const mayList = useCan("ListDeletedSecrets");
  return (
    <Routes>
      <Route
        path="create"
        element={
          <PermittedPage title="Create secret" if={mayCreate} to="create secrets">
            <Create />
          </PermittedPage>
        }
      />
      <Route path="import" element={<Redirect to={folderPath(folder)} />} />
      <Route
        path="deleted"
        element={
          <PermittedPage title="Deleted secrets" if={mayList} to="list secrets">
            <Deleted />
          </PermittedPage>
        }
      />
      <Route path="*" element={<FolderPage />} />
    </Routes>
  );
}
