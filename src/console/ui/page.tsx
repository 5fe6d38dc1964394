// The wrapper of every screen: heading, actions, breadcrumbs and the document's title.
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useLayoutEffect, type ReactNode } from "react";
import { Permitted, type PermittedProps } from "./states.tsx";
import { createStore } from "./store.ts";

export interface Crumb {
  readonly text: string;
  /** As the router knows it, such as `/secrets`. */
  readonly path: string;
}

/** Of the page on screen, for the frame. */
export const breadcrumbs = createStore<readonly Crumb[]>([]);

interface PageProps {
  readonly title: string;
  readonly description?: ReactNode;
  /** Buttons, in a fragment or `<Actions>`. */
  readonly actions?: ReactNode;
  /** The pages above this one. */
  readonly parents?: readonly Crumb[];
  /** The last breadcrumb. Default: the title. */
  readonly crumb?: string;
  readonly children: ReactNode;
}

export function Page(props: PageProps): ReactNode {
  const { title, description, actions, parents = [], crumb = title, children } = props;
  const trail = JSON.stringify([...parents, { text: crumb, path: "" }]);
  useLayoutEffect(() => {
    document.title = `${title} · Holdfast`;
    breadcrumbs.set(JSON.parse(trail) as Crumb[]);
  }, [title, trail]);
  return (
    <ContentLayout
      header={
        <Header variant="h1" description={description} actions={<Actions>{actions}</Actions>}>
          <span className="wrap">{title}</span>
        </Header>
      }
    >
      <SpaceBetween size="l">{children}</SpaceBetween>
    </ContentLayout>
  );
}

/** Around a component that renders its own `Page`. `title` is that of the page in its place. */
export function PermittedPage(props: PermittedProps & { readonly title: string }): ReactNode {
  if (props.if !== false) return <Permitted {...props} />;
  return (
    <Page title={props.title}>
      <Permitted {...props} />
    </Page>
  );
}

/** A row of buttons. */
export function Actions({ children }: { readonly children: ReactNode }): ReactNode {
  return <div className="row">{children}</div>;
}
