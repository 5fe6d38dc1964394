// The baseline process: the same gRPC server as a node's, with TLS and one method that echoes its
// request. No Holdfast call over that server can be faster.
import {
  ServerInterceptingCall,
  type handleUnaryCall,
  type ServiceDefinition,
} from "@grpc/grpc-js";
import { fromJSON } from "@grpc/proto-loader";
import { readFileSync } from "node:fs";
import protobuf from "protobufjs";
import { openFrontEnd, type GrpcServer } from "../../src/core/transport/grpc/server.ts";
import { listenTls } from "../../src/core/transport/grpc/listen.ts";
import { defaultConnectionLimits } from "../../src/core/transport/tls-connections.ts";

const [keyFile = "", certificateFile = "", frontEnd] = process.argv.slice(2);

const { root } = protobuf.parse(`
  syntax = "proto3";
  package holdfast.benchmark;
  message Text { string value = 1; }
  service Echo { rpc Echo (Text) returns (Text); }
`);
const service = fromJSON(root.toJSON())["holdfast.benchmark.Echo"] as ServiceDefinition;
const sendBack: handleUnaryCall<object, object> = ({ request }, callback) => {
  callback(null, request);
};

const server = openFrontEnd(frontEnd as GrpcServer, {
  interceptor: (_method, call) => new ServerInterceptingCall(call),
  ageMs: defaultConnectionLimits.ageMs,
});
server.addService(service, { Echo: sendBack });
const tls = { key: readFileSync(keyFile, "utf8"), cert: readFileSync(certificateFile, "utf8") };
const options = { address: "127.0.0.1:0", tls, limits: defaultConnectionLimits };
const { port } = await listenTls(options, server);
process.send?.(port);
