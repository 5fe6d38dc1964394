// The button that requests access, for the first pages. Most users never need its form.
import { lazy, Suspense, type ReactNode } from "react";

const Button = lazy(async () => ({
  default: (await import("./request-button.tsx")).RequestButton,
}));

export function RequestButton({ prefix }: { readonly prefix: string }): ReactNode {
  return (
    <Suspense>
      <Button prefix={prefix} />
    </Suspense>
  );
}
