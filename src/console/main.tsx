// The console's entry point: the sign-in page, or the application.
import "@cloudscape-design/global-styles/index.css";
import { lazy, StrictMode } from "react";
import { createRoot } from "react-dom/client";
import "./frame/theme.ts";
import { SessionGate } from "./sign-in/session-gate.tsx";

const App = lazy(async () => ({ default: (await import("./app.tsx")).App }));

const root = document.getElementById("root");
if (root !== null) {
  createRoot(root).render(
    <StrictMode>
      <SessionGate>
        <App />
      </SessionGate>
    </StrictMode>,
  );
}
