/**
 * Replaces guest and host names in a request with the fleet's Unicode form of them, before any route sees the request.
 * A new route opts in by naming its field `guest`.
 */
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { knownGuests } from "../status/views/fleet-guests.ts";
import { reachabilityByHost } from "../status/views/reachability.ts";
import { hasOtherForms, nameFinder } from "./typed-name.ts";

const knownNames = {
  guest: (snapshot: AgentSnapshot) => knownGuests(snapshot).keys(),
  host: (snapshot: AgentSnapshot) => reachabilityByHost(snapshot).keys(),
};
type Kind = keyof typeof knownNames;

/** Fields, at any depth, that hold a name or a list of names. `subject` holds `KIND/NAME`. */
const fieldKinds: ReadonlyMap<string, Kind> = new Map([
  ...["guest", "guests", "among"].map((field) => [field, "guest"] as const),
  ...["host", "to", "from", "without", "deadHosts"].map((field) => [field, "host"] as const),
]);

export function withKnownNames(input: unknown, snapshot: () => AgentSnapshot): unknown {
  const finders: Partial<Record<Kind, (typed: string) => string>> = {};
  const find = (kind: Kind, typed: string) => {
    if (!hasOtherForms(typed)) return typed;
    finders[kind] ??= nameFinder(knownNames[kind](snapshot()));
    return finders[kind](typed);
  };
  const resolve = (value: unknown, field: string): unknown => {
    if (Array.isArray(value)) return value.map((item) => resolve(item, field));
    if (typeof value === "object" && value !== null)
      return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, resolve(inner, key)]));
    if (typeof value !== "string") return value;
    if (field === "subject")
      return value.replace(/^(guest|host)\/(.+)/s, (_all, kind: Kind, name) => `${kind}/${find(kind, name)}`);
    const kind = fieldKinds.get(field);
    return kind === undefined ? value : find(kind, value);
  };
  return resolve(input, "");
}
