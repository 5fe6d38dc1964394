// The console once a user is signed in: its providers and its routes.
import Button from "@cloudscape-design/components/button";
import { I18nProvider } from "@cloudscape-design/components/i18n";
import english from "@cloudscape-design/components/i18n/messages/all.en";
import { QueryClientProvider } from "@tanstack/react-query";
import { lazy, useState, type ReactNode } from "react";
import { createBrowserRouter, useRouteError, type RouteObject } from "react-router";
import { RouterProvider } from "react-router/dom";
import "./frame/frame.css";
import { Frame } from "./frame/frame.tsx";
import { KeptEdits } from "./frame/kept-edits.tsx";
import { screens } from "./frame/screens.ts";
import { queryClient } from "./ui/calls.ts";
import { basename, href } from "./ui/links.ts";
import { Page } from "./ui/page.tsx";
import { Empty, ErrorAlert } from "./ui/states.tsx";
import { findLinkFailure } from "./sign-in/session-gate.tsx";
import { notifyError } from "./ui/notifications.tsx";

void findLinkFailure().then((failure) => {
  if (failure !== undefined) notifyError(failure);
});

function NotFound(): ReactNode {
  return (
    <Page title="Page not found">
      <Empty
        title="The console has no page at this address"
        action={<Button href={href("/")}>Go to the start page</Button>}
      />
    </Page>
  );
}

/** Also shown when an upgrade has replaced the files of a screen that was not loaded yet. */
function Failure(): ReactNode {
  return (
    <Page title="This page failed to load">
      <ErrorAlert
        error={useRouteError()}
        onRetry={() => {
          location.reload();
        }}
      />
    </Page>
  );
}

const routes: RouteObject[] = [
  ...screens.map(({ path, load }) => ({
    path,
    Component: lazy(async () => ({ default: (await load()).Screen })),
  })),
  { path: "*", Component: NotFound },
];

export function App(): ReactNode {
  const [router] = useState(() =>
    createBrowserRouter(
      [{ Component: Frame, children: [{ ErrorBoundary: Failure, children: routes }] }],
      { basename },
    ),
  );
  return (
    <I18nProvider locale="en" messages={[english]}>
      <QueryClientProvider client={queryClient}>
        <KeptEdits>
          <RouterProvider router={router} />
        </KeptEdits>
      </QueryClientProvider>
    </I18nProvider>
  );
}
