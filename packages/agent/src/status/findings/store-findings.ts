import { shellWord } from "@berth/model";
import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

export function guestsWithoutStore({ guests }: FindingInput): FindingResult | undefined {
  const copies = guests.filter(({ condition }) => condition === "storage-lost");
  if (copies.length === 0) return undefined;
  const names = copies.map(({ name }) => name);
  return {
    headline: `${listed(names)} ${verb(names, "has lost its", "have lost their")} storage`,
    lines: atMost(copies.map(({ name, host, condition_reason: why }) => `${name} on ${host}: ${why}`)),
    guests: names,
    command: `berth events ${shellWord(`guest/${names[0]}`)}`,
  };
}

export function unreachedStores({ status }: FindingInput): FindingResult | undefined {
  const failing = status.hosts.flatMap(({ name: host, stores = [] }) =>
    stores.flatMap((store) => (store.state === "hangs" || store.state === "lacks" ? { host, ...store } : [])),
  );
  const [first] = failing;
  if (first === undefined) return undefined;
  const hosts = [...new Set(failing.map(({ host }) => host))];
  const stores = new Set(failing.map(({ name }) => name));
  return {
    headline: `${listed(hosts)} cannot reach ${stores.size === 1 ? first.name : `${stores.size} stores`}`,
    lines: atMost(failing.map(({ host, name, reason }) => `${host}: ${name}: ${reason}`)),
    on: first.host,
    command: "berth doctor",
  };
}
