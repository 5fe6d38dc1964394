/**
 * For a client of grpc-js that calls 127.0.0.1: it would name the server by that address, which
 * Node.js refuses since 25. Certificates of tests and of local fleets are for both.
 */
export const asLocalhost = { "grpc.ssl_target_name_override": "localhost" } as const;
