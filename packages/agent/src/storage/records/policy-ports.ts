/** What the machines of `@berth/records` ask about policy and about the domains of the last poll. */
import type { GuestId } from "@berth/claims";
import { promisedDefinition } from "@berth/host-policy/promised-definition";
import { isActive, type ObservedDomain } from "@berth/model";
import type { StateRecord } from "@berth/records/state-record";
import type { HostContext } from "../../core/host-context.ts";
import { promisedDisks } from "./promised-disks.ts";

export function hostPolicyPorts({ policy, domains }: Pick<HostContext, "policy" | "domains">) {
  const promisedUuid = (guest: GuestId) => {
    const promise = policy.promises.get(guest);
    return promise && promisedDefinition(promise).uuid;
  };
  const stated = indexBy<{ readonly name: string }>(({ name }) => promisedUuid(name));
  const defined = indexBy<ObservedDomain>(({ uuid }) => uuid);
  return {
    promisedUuid,
    promisedId(guest: GuestId) {
      const promise = policy.promises.get(guest);
      return promise && promisedDefinition(promise).id;
    },
    definedUuid: (guest: GuestId) => domains.byName.get(guest)?.uuid,
    promisedDisks(guest: GuestId, record: StateRecord) {
      const promise = policy.promises.get(guest);
      return promise && promisedDisks(promise, record);
    },
    wantedState(guest: GuestId) {
      if (policy.inForce.generation === 0) return undefined;
      const state = policy.promises.get(guest)?.state ?? policy.guests.get(guest)?.wanted ?? "delete";
      return state === "delete" ? "removed" : state === "down" ? "down" : "running";
    },
    guestsWithUuid(uuid: string): readonly GuestId[] {
      const unstated = defined(domains.byName, uuid).filter(({ name }) => promisedUuid(name) === undefined);
      return [...stated(policy.promises, uuid), ...unstated].map(({ name }) => name);
    },
    inactiveDomains: (name: string, uuid: string) =>
      [...new Set([domains.byName.get(name) ?? [], defined(domains.byName, uuid)].flat())].filter(
        ({ state }) => !isActive(state),
      ),
  };
}

/** Groups the values of a map once for each map, since the maps are replaced and never changed. */
function indexBy<Value>(keyOf: (value: Value) => string | undefined) {
  const indexes = new WeakMap<object, Map<string | undefined, Value[]>>();
  return (values: ReadonlyMap<string, Value>, key: string): readonly Value[] => {
    const index = indexes.get(values) ?? Map.groupBy(values.values(), keyOf);
    indexes.set(values, index);
    return index.get(key) ?? [];
  };
}
