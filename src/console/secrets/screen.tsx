// The routes below /secrets.
import { lazy, type ReactNode } from "react";
import { Route, Routes } from "react-router";
import { DeletedSecrets } from "./deleted.tsx";
import { SecretList } from "./list.tsx";

const Create = lazy(async () => ({ default: (await import("./create.tsx")).CreateSecret }));
const Import = lazy(async () => ({ default: (await import("./import.tsx")).ImportSecrets }));

export function Screen(): ReactNode {
  return (
    <Routes>
      <Route path="create" element={<Create />} />
      <Route path="import" element={<Import />} />
      <Route path="deleted" element={<DeletedSecrets />} />
      <Route path="*" element={<SecretList />} />
    </Routes>
  );
}
