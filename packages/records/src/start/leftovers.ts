/** Finds other domains with a guest's name or UUID, which make libvirt refuse its definition. Berth often left them. */
import { type GuestId, type HostId, versionHost } from "@berth/claims";
import { operands } from "@berth/model";
import type { PolicyPorts } from "../ports.ts";
import type { StoredRecord } from "../state-record.ts";

export interface DefinedDomain {
  readonly name: string;
  readonly uuid: string;
}

export interface LeftoverPorts extends PolicyPorts {
  readonly self: HostId;
  readonly records: { get(guest: GuestId): StoredRecord | undefined };
  /** The domains with this name or this UUID that were off at the last poll. */
  inactiveDomains(name: string, uuid: string): readonly DefinedDomain[];
}

export interface Leftovers {
  /** Definitions that a state record has superseded, and that may therefore be removed. */
  readonly superseded: readonly DefinedDomain[];
  /** Names a domain that only an operator may remove. */
  readonly obstacle?: string;
}

export function leftoversOf(ports: LeftoverPorts, guest: GuestId): Leftovers {
  const held = ports.records.get(guest);
  const { formerUuids = [], formerNames = [], off } = held?.extension ?? {};
  const stated = ports.promisedUuid(guest);
  const uuid = stated ?? (off === "deleted" ? undefined : held?.uuid);
  if (uuid === undefined) return { superseded: [] };
  const isHome = held?.host === versionHost(ports.self);
  // Unless policy states a UUID, the guest is whatever an operator has defined under its name at its home.
  const conflicting = ports
    .inactiveDomains(guest, uuid)
    .filter((domain) => domain.name !== guest || (domain.uuid !== uuid && (stated !== undefined || !isHome)));
  const superseded = conflicting.filter((domain) =>
    domain.name === guest
      ? formerUuids.includes(domain.uuid) || (held?.uuid === domain.uuid && !isHome)
      : held?.uuid === uuid &&
        formerNames.includes(domain.name) &&
        (ports.wantedState(domain.name) !== "running" || (ports.promisedUuid(domain.name) ?? uuid) !== uuid),
  );
  const foreign = conflicting.find((domain) => domain.name === guest && !superseded.includes(domain));
  if (foreign === undefined) return { superseded };
  const remedy = `correct the UUID in the policy, or run \`virsh undefine ${operands(guest)}\` there`;
  return { superseded, obstacle: `another guest of that name is defined, with UUID ${foreign.uuid}: ${remedy}` };
}
