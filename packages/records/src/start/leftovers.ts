/** Finds other domains with a guest's name or UUID, which make libvirt refuse its definition. Berth often left them. */
import { type GuestId, versionHost } from "@berth/claims";
import { operands } from "@berth/model";
import { guestsNamed } from "../identity/known-guests.ts";
import { type MeaningPorts, meaningOf, meantRecord } from "../identity/promise-meaning.ts";
import { idOf, isPredecessor } from "../state-record.ts";

export interface DefinedDomain {
  readonly name: string;
  readonly uuid: string;
}

export interface LeftoverPorts extends MeaningPorts {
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
  const [held, record] = [ports.records.get(guest), meantRecord(ports, guest)];
  const { formerUuids = [], formerNames = [] } = held?.extension ?? {};
  const stated = ports.promisedUuid(guest);
  const uuid = stated ?? record?.uuid;
  const isHome = held?.host === versionHost(ports.self);
  // A typing error in a stated UUID must not undefine a guest. A tag, a disk or a known UUID shows that another is meant.
  const isCertain = () =>
    ports.promisedId(guest) !== undefined || (record === undefined && meaningOf(ports, guest).is === "known");
  const isOthers = (domain: DefinedDomain) =>
    guestsNamed(ports, guest).some(
      ({ uuid, name, state }) =>
        uuid === domain.uuid && (isCertain() || name !== guest || (stated === undefined && state !== "deleted")),
    );
  if (uuid === undefined) return { superseded: ports.inactiveDomains(guest, "").filter(isOthers) };
  // Unless policy states a UUID, the guest is whatever an operator has defined under its name at its home.
  const conflicting = ports
    .inactiveDomains(guest, uuid)
    .filter(
      (domain) =>
        domain.name !== guest ||
        (domain.uuid !== uuid &&
          (stated !== undefined || !isHome || record?.applied === false || isPredecessor(record, domain.uuid))),
    );
  const superseded = conflicting.filter((domain) => {
    if (domain.name === guest)
      return formerUuids.includes(domain.uuid) || (held?.uuid === domain.uuid && !isHome) || isOthers(domain);
    // A guest that returns to a name before it has changed keeps its record of that name.
    const hasReturned = ports.records.formerlyNamed(guest).some((at) => at.guest === domain.name && at.uuid === uuid);
    if (record === undefined || !(formerNames.includes(domain.name) || hasReturned)) return false;
    const meaning = ports.wantedState(domain.name) === "running" ? meaningOf(ports, domain.name) : undefined;
    return meaning?.is !== "known" || meaning.guest.id !== idOf(record);
  });
  const foreign = conflicting.find((domain) => domain.name === guest && !superseded.includes(domain));
  if (foreign === undefined) return { superseded };
  const remedy = `correct the UUID in the policy, or run \`virsh undefine ${operands(guest)}\` there`;
  return { superseded, obstacle: `another guest of that name is defined, with UUID ${foreign.uuid}: ${remedy}` };
}
