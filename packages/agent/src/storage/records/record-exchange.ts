/** Connects the record exchange of `@berth/records` to the peer network. */

import type { GuestId, HostId } from "@berth/claims";
import { RecordExchange as Exchange, exchangeTickMs, type RecordNotice } from "@berth/records/record-exchange";
import type { StateRecord } from "@berth/records/state-record";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { NoticeHandlers, Service } from "../../core/service.ts";
import { realTimers } from "../../core/tasks.ts";
import { hostPolicyPorts } from "./policy-ports.ts";
import { decodeRecord, encodeRecord } from "./record-encoding.ts";
import type { StateRecordStore } from "./state-record-store.ts";

interface Dependencies extends Pick<HostContext, "home" | "network" | "policy" | "domains" | "eventLog" | "events"> {
  readonly ownership: Pick<HostContext["ownership"], "gossip" | "guest">;
  readonly membership: Pick<Membership, "members">;
  readonly records: StateRecordStore;
}

export class RecordExchange implements Service {
  readonly tickMs = exchangeTickMs;
  readonly handlers: NoticeHandlers;
  readonly machine: Exchange;

  constructor({ home, network, policy, domains, eventLog, events, ownership, membership, records }: Dependencies) {
    this.machine = new Exchange({
      ...realTimers,
      ...hostPolicyPorts({ policy, domains }),
      self: home.self,
      records: records.machine,
      guest: (guest) => ownership.guest(guest),
      log: (entry) => eventLog.write(entry),
      isHypervisor: (host) =>
        host === home.self
          ? home.hypervisor
          : membership.members.members.some(({ hostId, hypervisor }) => hostId === host && hypervisor),
      reachablePeers: () => network.liveness().flatMap(({ member, state }) => (state === "up" ? [member.hostId] : [])),
      send: (to, notice) => {
        const outcome = network.sendNotice(
          to,
          notice.kind === "state-record" ? { ...notice, record: encodeRecord(notice.record) } : notice,
        );
        return outcome.kind !== "dropped" || outcome.reason !== "unsupported";
      },
      random: Math.random,
      promisedGuests: () => [...policy.promises.keys()].filter((guest) => !policy.isManaged(guest)),
      isPromised: (guest) => policy.promises.has(guest),
      needsDefinition: (guest) => policy.needsDefinition(guest),
      claimedGuests: () =>
        ownership
          .gossip()
          .flatMap(({ entry: { body } }) => (body?.kind === "guest" && body.epoch > 0 ? body.guest : [])),
      recordChanged: (guest) => events.emit("record-changed", guest),
    });
    const handle = (from: HostId, notice: RecordNotice) =>
      this.machine.onNotice(
        from,
        notice.kind === "state-record" ? { ...notice, record: decodeRecord(notice.record) } : notice,
      );
    this.handlers = {
      "state-record": handle,
      "state-want": handle,
      "state-digests": handle,
      definition: handle,
      "definition-want": handle,
    };
    for (const { file, why } of records.damaged)
      eventLog.write({ level: "warning", code: "DEFINITION", text: `${file} is not used: ${why}` });
  }

  publish(record: StateRecord): void {
    this.machine.publish(record);
  }

  request(guests: readonly GuestId[]): void {
    this.machine.request(guests);
  }

  onPeerUp(host: HostId): void {
    this.machine.onPeerUp(host);
  }

  tick(): void {
    this.machine.tick();
  }
}
