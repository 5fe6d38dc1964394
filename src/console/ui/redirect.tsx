// React keeps a screen mounted until the next one has loaded. A redirect by the old screen in that
// time would undo the user's click.
import { useEffect } from "react";
import { useLocation, useNavigate } from "react-router";
import { basename } from "./links.ts";

export function Redirect({ to }: { readonly to: string }): null {
  const [{ pathname }, navigate] = [useLocation(), useNavigate()];
  useEffect(() => {
    const current = location.pathname.slice(basename.length) || "/";
    if (current === pathname) void navigate(to, { replace: true });
  }, [navigate, pathname, to]);
  return null;
}
