// The application of a signed-in user.
import type { ReactNode } from "react";

export function App(): ReactNode {
  return <h1>Holdfast</h1>;
}
