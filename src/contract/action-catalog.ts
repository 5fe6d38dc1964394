// Every name that a policy may list as an action, for the policy linter.
import { awsActions } from "./aws-actions.ts";
import { callNames, operations, policyAction, policyActions } from "./operations.ts";

export const actionCatalog = {
  actions: policyActions,
  neverEvaluated: callNames.filter((name) => operations[name].on === "anyone").map(policyAction),
  awsNames: awsActions.map(({ action: name, operation }) => ({
    name,
    action: policyAction(operation),
  })),
};
