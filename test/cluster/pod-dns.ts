// Preloaded into the pods' processes as their cluster DNS: names resolve by the JSON file POD_DNS.
import dns from "node:dns";
import { readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { isIP } from "node:net";

const { lookup } = dns;

const notFound = (): Error => Object.assign(new Error("No such name"), { code: "ENOTFOUND" });

function addressOf(name: string): string | undefined {
  const text = readFileSync(process.env["POD_DNS"] ?? "", "utf8");
  return isIP(name) === 0 ? (JSON.parse(text) as Record<string, string>)[name] : name;
}

Object.assign(dns, {
  lookup: (name: string, ...rest: unknown[]) => {
    const address = addressOf(name);
    if (address === undefined) setImmediate(rest.at(-1) as (error: Error) => void, notFound());
    else Reflect.apply(lookup, dns, [address, ...rest]);
  },
});
// What grpc-js calls.
Object.assign(dns.promises, {
  lookup: (name: string) => {
    const address = addressOf(name);
    return address === undefined
      ? Promise.reject(notFound())
      : Promise.resolve([{ address, family: 4 }]);
  },
});
syncBuiltinESMExports();
