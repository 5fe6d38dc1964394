// The calls that the shared rules of environments make, through the console.
import type { Reader } from "../../contract/environment/defined.ts";
import { read } from "./calls.ts";

export const reader: Reader = {
  checkPermissions: (request = {}) => read("CheckPermissions", request),
  describeSecret: (request) => read("DescribeSecret", request),
  getEnvironment: (request = {}) => read("GetEnvironment", request),
  listEnvironments: (request = {}) => read("ListEnvironments", request),
  listSecretAccess: (request) => read("ListSecretAccess", request),
};
