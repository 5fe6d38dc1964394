// Finds the real HAProxy for the tests that run the shipped configurations.
import type { Context } from "mocha";
import { requireProgram } from "./private-server.ts";

export function haproxyProgram(test: Context): string {
  return requireProgram(test, {
    places: ["/usr/sbin/haproxy"],
    install: "apt-get install haproxy",
  });
}
