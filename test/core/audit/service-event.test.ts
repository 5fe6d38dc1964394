import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { eventText } from "../../../src/core/audit/chain.ts";
import { serviceEvent } from "../../../src/core/audit/audit-event.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { SetClock } from "../../support/set-clock.ts";

const parts = {
  nodeId: nodeId("n1"),
  region: "us-east-1",
  account: "000000000000",
  clock: new SetClock(),
  uuid: () => "an id",
};
const arn = "arn:aws:secretsmanager:us-east-1:000000000000:secret:db-AbCdEf";

describe("serviceEvent", () => {
  it("writes what AWS has an event for as CloudTrail does", () => {
    const members = { errorMessage: "no route", requestID: `Rotation-${arn}-1` };
    const event = serviceEvent(parts, "RotationFailed", { SecretId: arn }, members);

    assert.deepEqual(JSON.parse(eventText(event)), {
      eventTime: "2026-01-01T00:00:00.000Z",
      eventSource: "secretsmanager.amazonaws.com",
      eventName: "RotationFailed",
      eventType: "AwsServiceEvent",
      awsRegion: "us-east-1",
      recipientAccountId: "000000000000",
      sourceIPAddress: "secretsmanager.amazonaws.com",
      userAgent: "secretsmanager.amazonaws.com",
      userIdentity: {
        type: "AWSService",
        accountId: "000000000000",
        invokedBy: "secretsmanager.amazonaws.com",
      },
      requestParameters: null,
      responseElements: null,
      additionalEventData: { SecretId: arn },
      errorMessage: "no route",
      requestID: `Rotation-${arn}-1`,
      eventID: "an id",
      readOnly: false,
    });
  });

  it("says of what only Holdfast does which node did it", () => {
    const { eventSource, sourceIPAddress } = serviceEvent(parts, "StartNode");

    assert.deepEqual([eventSource, sourceIPAddress], ["holdfast", "n1"]);
  });
});
