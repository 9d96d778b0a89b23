/**
 * Replicates state records to all members except observers. The owner sends each new record, and a host that missed one
 * requests it. Witnesses store records too, without firmware state, so that a returning host can catch up from them.
 */
import { setTimeout as delay } from "node:timers/promises";
import { compareStateVersions, type GuestId, type HostId, type StateVersion } from "@berth/claims";
import { descend, normalUuid, parseXml, textOf } from "@berth/domain-xml";
import type { AgentNotice } from "@berth/p2p/agent-notice";
import type { StateRecord } from "@berth/records/state-record";
import { reasonOf } from "@berth/runtime/agent-error";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../../core/service.ts";
import { isComplete, type StateRecordStore } from "./state-record-store.ts";

interface Dependencies extends Pick<HostContext, "home" | "network" | "policy" | "eventLog" | "events"> {
  readonly ownership: Pick<HostContext["ownership"], "gossip" | "guest">;
  readonly membership: Pick<Membership, "members">;
  readonly records: StateRecordStore;
}

const requestMax = 500;
/** Characters sent to a host between pauses: a quarter of its send queue, which drops the oldest when full. */
const batchChars = 256 * 1024;
const batchPauseMs = 100;

export class RecordExchange implements Service {
  /** Interval for requesting missed records. A notice can be lost with its connection and is not resent otherwise. */
  readonly tickMs = 30_000;
  readonly handlers: NoticeHandlers = {
    "state-record": (from, { record }) => void this.#receive(from, record),
    "state-want": (from, { guests }) => this.#respond(from, guests),
    definition: (from, notice) => this.#receiveDefinition(from, notice),
    "definition-want": (from, { guests }) =>
      this.#respond(
        from,
        guests.map((guest) => ({ guest })),
      ),
  };
  readonly #deps: Dependencies;
  readonly #queued = new Map<HostId, Set<GuestId>>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    for (const { file, why } of dependencies.records.damaged) this.#logProblem(`${file} is not used: ${why}`);
  }

  publish(record: StateRecord): void {
    for (const host of this.#reachablePeers()) this.#send(host, record);
  }

  request(guests: readonly GuestId[] = this.#wanted()): void {
    for (const host of this.#reachablePeers()) this.#requestFrom(host, guests);
  }

  onPeerUp(host: HostId): void {
    this.#requestFrom(host, this.#wanted());
  }

  tick(): void {
    const { ownership } = this.#deps;
    const peers = this.#reachablePeers();
    const any = peers[Math.floor(Math.random() * peers.length)];
    if (any === undefined) return;
    const others = this.#wanted().filter((guest) => ownership.guest(guest)?.owned !== true);
    const sourceOf = (guest: GuestId) => peers.find((host) => host === ownership.guest(guest)?.claim?.owner) ?? any;
    for (const [host, guests] of Map.groupBy(others, sourceOf)) this.#requestFrom(host, guests);
  }

  /** Returns the guests whose records this host should have. A witness has no policy, so it uses its peers' adverts. */
  #wanted(): readonly GuestId[] {
    const { home, policy, ownership } = this.#deps;
    if (home.hypervisor) return [...policy.promises.keys()].filter((guest) => !policy.isManaged(guest));
    const claimed = ownership
      .gossip()
      .flatMap(({ entry: { body } }) => (body?.kind === "guest" && body.epoch > 0 ? [body.guest] : []));
    return [...new Set(claimed)];
  }

  #reachablePeers(): readonly HostId[] {
    return this.#deps.network.members().flatMap(({ member, state }) => (state === "up" ? [member.hostId] : []));
  }

  #requestFrom(host: HostId, guests: readonly GuestId[]): void {
    const { network, records, home } = this.#deps;
    for (let first = 0; first < guests.length; first += requestMax) {
      const batch = guests.slice(first, first + requestMax);
      const held = batch.map((guest) => {
        const record = records.get(guest);
        // Omitting `held` requests the whole record, including firmware state that the local copy lacks.
        if (record === undefined || (home.hypervisor && !isComplete(record))) return { guest };
        return { guest, held: { epoch: record.epoch, serial: record.serial, host: record.host } };
      });
      if (!isUnsupported(network.sendNotice(host, { kind: "state-want", guests: held }))) continue;
      const open = batch.filter((guest) => this.#deps.policy.needsDefinition(guest));
      if (open.length > 0) network.sendNotice(host, { kind: "definition-want", guests: open });
    }
  }

  #respond(to: HostId, requested: readonly { readonly guest: GuestId; readonly held?: StateVersion }[]): void {
    const running = this.#queued.get(to);
    const queue = running ?? new Set<GuestId>();
    for (const { guest, held } of requested) {
      const record = this.#deps.records.get(guest);
      if (record !== undefined && (held === undefined || compareStateVersions(record, held) > 0)) queue.add(guest);
    }
    if (running !== undefined) return;
    this.#queued.set(to, queue);
    void this.#drain(to, queue);
  }

  async #drain(to: HostId, queue: Set<GuestId>): Promise<void> {
    let chars = 0;
    // The iteration also visits guests that are added to the set meanwhile.
    for (const guest of queue) {
      queue.delete(guest);
      const record = this.#deps.records.get(guest);
      chars += record === undefined ? 0 : this.#send(to, record);
      if (chars < batchChars) continue;
      chars = 0;
      await delay(batchPauseMs, undefined, { ref: false });
    }
    this.#queued.delete(to);
  }

  /** @returns the approximate number of characters sent */
  #send(to: HostId, stored: StateRecord & { readonly applied?: boolean }): number {
    const { network, membership } = this.#deps;
    const { applied: _, ...whole } = stored;
    const runsGuests = membership.members.members.some(({ hostId, hypervisor }) => hostId === to && hypervisor);
    const record = runsGuests ? whole : { ...whole, firmware: whole.firmware.map(({ files: _, ...place }) => place) };
    const notice: AgentNotice = { kind: "state-record", record };
    const { guest, uuid, epoch, xml } = record;
    if (isUnsupported(network.sendNotice(to, notice)) && this.#deps.policy.needsDefinition(guest))
      network.sendNotice(to, { kind: "definition", guest, uuid, epoch, xml });
    return JSON.stringify(notice).length;
  }

  /** Handles a notice from a release without state records, which carries only the definition and its epoch. */
  #receiveDefinition(from: HostId, { guest, uuid, epoch, xml }: NoticeOf<"definition">): void {
    const held = this.#deps.records.get(guest);
    const claim = this.#deps.ownership.guest(guest)?.claim;
    // Within an epoch only the owner's copy is known to be the newest.
    const isChange = held?.epoch === epoch && held.xml !== xml && claim?.owner === from && claim.epoch === epoch;
    if (!this.#deps.policy.needsDefinition(guest) || (held !== undefined && held.epoch >= epoch && !isChange)) return;
    const serial = held?.serial ?? 0;
    const version = { epoch, serial: isChange ? serial + 1 : serial, host: from };
    void this.#receive(from, { ...version, guest, uuid, xml, disks: [], firmware: [] });
  }

  async #receive(from: HostId, record: StateRecord): Promise<void> {
    const { home, policy, records, events } = this.#deps;
    const { guest } = record;
    // Ignore guests that are not promised. The record is requested again if a later policy names the guest.
    if (home.hypervisor && !policy.promises.has(guest)) return;
    if (!defines(record))
      return this.#logProblem(
        `${from} sent a state record of ${guest} whose definition does not match that guest`,
        guest,
      );
    try {
      if (await records.offer({ ...record, applied: false })) events.emit("record-changed", guest);
    } catch (error) {
      this.#logProblem(reasonOf(error), guest);
    }
  }

  #logProblem(text: string, guest?: GuestId): void {
    this.#deps.eventLog.write({ level: "warning", code: "DEFINITION", text, ...(guest !== undefined && { guest }) });
  }
}

function isUnsupported(outcome: ReturnType<HostContext["network"]["sendNotice"]>): boolean {
  return outcome.kind === "dropped" && outcome.reason === "unsupported";
}

function defines({ xml, guest, uuid }: StateRecord): boolean {
  const parse = parseXml(xml);
  if (!parse.ok || parse.root.name !== "domain") return false;
  const [name, stated] = [descend(parse.root, "name"), descend(parse.root, "uuid")];
  return name !== undefined && textOf(name) === guest && stated !== undefined && normalUuid(textOf(stated)) === uuid;
}
