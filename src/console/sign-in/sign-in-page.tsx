// The sign-in page.
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import FormField from "@cloudscape-design/components/form-field";
import Header from "@cloudscape-design/components/header";
import Input from "@cloudscape-design/components/input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ReactNode } from "react";
import { post } from "../api.ts";

export interface SessionState {
  readonly state: "signed_in" | "signed_out" | "sealed" | "unreachable";
  readonly region?: string;
}

interface Props {
  readonly session: SessionState;
  readonly onSignedIn: () => void;
}

export function SignInPage({ session, onSignedIn }: Props): ReactNode {
  const [token, setToken] = useState("");
  const [error, setError] = useState<string>();
  return (
    <main>
      <Container
        header={
          <Header variant="h1" description={session.region}>
            Sign in to Holdfast
          </Header>
        }
      >
        <form
          onSubmit={(event) => {
            event.preventDefault();
            const headers = { authorization: `Bearer ${token.trim()}` };
            post("sign-in", {}, { headers }).then(onSignedIn, (failure: unknown) => {
              setError((failure as Error).message);
            });
          }}
        >
          <SpaceBetween size="m">
            <FormField label="Token" errorText={error}>
              <Input
                type="password"
                value={token}
                onChange={({ detail }) => {
                  setToken(detail.value);
                }}
              />
            </FormField>
            <Button variant="primary">Sign in</Button>
          </SpaceBetween>
        </form>
      </Container>
    </main>
  );
}
