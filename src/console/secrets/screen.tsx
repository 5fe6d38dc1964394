// The routes below /secrets.
import { lazy, type ReactNode } from "react";
import { Route, Routes } from "react-router";
import { useCan } from "../ui/can.ts";
import { PermittedPage } from "../ui/page.tsx";
import { SecretList } from "./list.tsx";

const Create = lazy(async () => ({ default: (await import("./create.tsx")).CreateSecret }));
const Deleted = lazy(async () => ({ default: (await import("./deleted.tsx")).DeletedSecrets }));
const Import = lazy(async () => ({ default: (await import("./import.tsx")).ImportSecrets }));

export function Screen(): ReactNode {
  const [mayCreate, mayPut] = [useCan("CreateSecret"), useCan("PutSecretValue")];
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
      <Route
        path="import"
        element={
          <PermittedPage
            title="Import a .env file"
            if={mayCreate === false ? mayPut : mayCreate}
            to="write secrets"
          >
            <Import />
          </PermittedPage>
        }
      />
      <Route
        path="deleted"
        element={
          <PermittedPage title="Deleted secrets" if={mayList} to="list secrets">
            <Deleted />
          </PermittedPage>
        }
      />
      <Route path="*" element={<SecretList />} />
    </Routes>
  );
}
