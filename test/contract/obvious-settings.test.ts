import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { looksLikeSetting } from "../../src/contract/obvious-settings.ts";

const settings = {
  "numbers and switches":
    'PORT=3000 DEBUG=false TTL=15m VERSION=v1.2.3 FLAGS={"beta":true,"seats":5}',
  "a switch or a small number under the name of a credential":
    "SESSION_COOKIE_SECURE=true TOKEN_TTL=3600 USE_API_KEY=false CACHE_BYPASS=1 SHIPPING=5",
  "well-known words":
    "LOG_LEVEL=info AWS_REGION=eu-west-1 TZ=Europe/Berlin LANG=en_US.UTF-8 CACHE=redis",
  addresses:
    "APP_URL=https://shop.localhost/api/v2 REDIS_URL=redis://localhost:6379/0 DB=postgres://db.localhost/shop " +
    "MAIL_FROM=hello@shop.localhost ALLOWED_HOSTS=localhost,127.0.0.1 URL=http://{{holdfast:./HOST}}",
};

const secrets = {
  "a number under a name that says PIN, code or password":
    "DB_PASS=1234 DBPASSWORD=1 ADMIN_PIN=1234 PIN_OF_DOOR=7719 cardPin=7719 DOOR_CODE=1234",
  "other values under the name of a credential":
    "API_KEY=482193 JWT_SECRET=development SLACK_WEBHOOK=https://localhost",
  "words that are not well known":
    "PORT= ADMIN=opensesame DB_ROOT=opensesame ADMIN_PATH=/back-door APP_NAME=x9YqZk3LmQ PW_MAIL_NAME=Spring25",
  "an address with a credential":
    "DB_URL=pg://a:b@localhost DB_HOST=app/Spring25@localhost FLOW=https://q7x2m9k4z1.localhost API=https://localhost/?key=1",
  "an address with a private path":
    "ALERTS=https://notify.localhost/our-alerts PING=https://localhost/0f8fad5b-d9cb-469f-a165",
};

function isSetting(line: string): boolean {
  return looksLikeSetting(...(line.split(/=(.*)/, 2) as [string, string]));
}

describe("the guess of a setting", () => {
  for (const [what, lines] of Object.entries(settings)) {
    it(`accepts ${what}`, () => {
      assert.deepEqual(lines.split(" ").filter(isSetting), lines.split(" "));
    });
  }

  for (const [what, lines] of Object.entries(secrets)) {
    it(`rejects ${what}`, () => {
      assert.deepEqual(lines.split(" ").filter(isSetting), []);
    });
  }
});
