/** Finds the addresses and dead uplinks of this host's guests and replicates them to peers. */
import type { GuestId } from "@berth/claims";
import { addressesMax, type GuestProbes, type GuestWiring } from "@berth/drivers/guest-probes";
import { isActive } from "@berth/model";
import { type GuestNetworkReport, maxNoticeLength } from "@berth/p2p/agent-notice";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { HostContext } from "../../core/host-context.ts";
import { Uplinks } from "../../core/host-facts/uplinks.ts";
import { ReplicatedValue } from "../../core/replicated-value.ts";
import type { NoticeOf, Service } from "../../core/service.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";

interface Dependencies extends Pick<HostContext, "clock" | "network" | "policy" | "domains" | "eventLog"> {
  readonly hypervisors: Pick<HostHypervisors, "of">;
}

interface Tracked {
  readonly guest: GuestId;
  readonly run: number | undefined;
  readonly found: Record<"agent" | "lease" | "arp", readonly string[]>;
  wiring?: GuestWiring;
  deadUplink?: string | undefined;
  /** Time of the guest's last start, arrival, resume or reboot, on the boot-time clock. */
  sinceMs: number;
  dueMs: number;
  /** When an operator's request last caused a read. */
  requestedMs: number;
}

const readsPerTick = 8;
/** A hung guest agent occupies one of libvirtd's 20 workers for 5 s. */
const agentCallsMax = 3;
/** How long a guest without an address is assumed to be booting. */
const bootingMs = 180_000;
const intervalMinMs = 2_000;
const intervalMaxMs = 900_000;
/** Shorter than the time for which a request waits for the details of a guest. */
const requestWaitMs = 1_500;
const uplinkTicks = 5;
/** Pause after publishing, per guest and peer, because the whole report goes to every peer. */
const pausePerCopyMs = 2;

export class GuestNetworks implements Service {
  readonly replicated: ReplicatedValue<"guest-networks">;
  /** The guests whose guest agent has opened its channel since they last started, resumed or rebooted. */
  readonly withAgent = new Set<GuestId>();
  readonly #deps: Dependencies;
  readonly #uplinks: Pick<Uplinks, "problem">;
  readonly #tracked = new Map<GuestId, Tracked>();
  readonly #reading = new Set<GuestId>();
  readonly #awaitingAgent = new Map<GuestId, () => Promise<void>>();
  readonly #askingAgent = new Map<GuestId, Promise<void>>();
  #notice: NoticeOf<"guest-networks"> | undefined;
  #hasChanged = false;
  #publishMs = 0;
  #ticks = 0;

  constructor(dependencies: Dependencies, uplinks: Pick<Uplinks, "problem"> = new Uplinks()) {
    this.#deps = dependencies;
    this.#uplinks = uplinks;
    this.replicated = new ReplicatedValue(dependencies, "guest-networks", () => this.#notice);
  }

  onPolled(): void {
    const { domains, policy, clock } = this.#deps;
    for (const { guest, run } of this.#tracked.values()) {
      const domain = domains.byName.get(guest);
      if (domain !== undefined && isActive(domain.state) && domain.run === run && policy.guests.has(guest)) continue;
      this.#tracked.delete(guest);
      this.withAgent.delete(guest);
      this.#awaitingAgent.delete(guest);
      this.#hasChanged = true;
    }
    const sinceMs = clock.now().bootMs;
    for (const { name: guest, run, state } of domains.byName.values())
      if (state === "running" && !this.#tracked.has(guest) && policy.guests.has(guest))
        this.#tracked.set(guest, {
          guest,
          run,
          found: { agent: [], lease: [], arp: [] },
          sinceMs,
          dueMs: 0,
          requestedMs: Number.NEGATIVE_INFINITY,
        });
  }

  guestsByDevice(): ReadonlyMap<string, readonly GuestId[]> {
    const guests = new Map<string, GuestId[]>();
    for (const { guest, wiring } of this.#tracked.values())
      for (const device of wiring?.devices ?? []) guests.set(device, [...(guests.get(device) ?? []), guest]);
    return guests;
  }

  onRestarted(guest: GuestId): void {
    const tracked = this.#tracked.get(guest);
    this.withAgent.delete(guest);
    if (tracked !== undefined) Object.assign(tracked, { sinceMs: this.#deps.clock.now().bootMs, dueMs: 0 });
  }

  /** Reads a running guest's addresses ahead of their time. A guest agent that is slow keeps its last answer. */
  async currentAddresses(guest: GuestId): Promise<readonly string[] | undefined> {
    const { clock, domains } = this.#deps;
    const [tracked, nowMs] = [this.#tracked.get(guest), clock.now().bootMs];
    if (tracked === undefined) return undefined;
    const isRecent = nowMs - tracked.requestedMs < intervalMinMs || this.#reading.has(guest);
    if (!isRecent && domains.byName.get(guest)?.state === "running") {
      tracked.requestedMs = nowMs;
      await settledWithin(
        requestWaitMs,
        this.#read(tracked, nowMs).then(() => this.#askingAgent.get(guest)),
      );
    }
    return addressesOf(tracked);
  }

  tick(): void {
    const { clock, domains, network } = this.#deps;
    const nowMs = clock.now().bootMs;
    const due: Tracked[] = [];
    for (const tracked of this.#tracked.values())
      if (tracked.dueMs <= nowMs && domains.byName.get(tracked.guest)?.state === "running") due.push(tracked);
    for (const tracked of due.sort((a, b) => b.sinceMs - a.sinceMs))
      if (domains.isReachable && this.#reading.size < readsPerTick && !this.#reading.has(tracked.guest))
        void this.#read(tracked, nowMs);
    this.#queryAgents();
    if (this.#ticks++ % uplinkTicks === 0) this.#checkUplinks();
    if (!this.#hasChanged || nowMs < this.#publishMs) return;
    this.#hasChanged = false;
    const guests = reportsOf([...this.#tracked.values()]);
    if (guests.length > 0 || this.#notice !== undefined) this.#notice = { kind: "guest-networks", guests };
    this.#publishMs = nowMs + guests.length * network.members().length * pausePerCopyMs;
    this.replicated.publish();
  }

  async #read(tracked: Tracked, nowMs: number): Promise<void> {
    const { guest, wiring: before } = tracked;
    const ageMs = nowMs - tracked.sinceMs;
    const isExpected = ageMs < bootingMs && addressesOf(tracked).length === 0 && before?.macs.length !== 0;
    tracked.dueMs = nowMs + Math.min(intervalMaxMs, Math.max(intervalMinMs, isExpected ? ageMs / 10 : ageMs));
    this.#reading.add(guest);
    try {
      const probes = (await this.#deps.hypervisors.of(guest)).guestProbes;
      if (probes === undefined) {
        tracked.dueMs = Number.POSITIVE_INFINITY;
        return;
      }
      tracked.wiring = await probes.wiring(guest);
      for (const source of ["lease", "arp"] as const)
        if (tracked.wiring.macs.length === 0) this.#set(tracked, source, []);
        else await this.#find(tracked, probes, source);
      if (!tracked.wiring.isAgentConnected) this.#set(tracked, "agent", []);
      else if (this.#tracked.get(guest) === tracked) {
        this.withAgent.add(guest);
        this.#awaitingAgent.set(guest, () => this.#findByAgent(tracked, probes));
      }
      this.#queryAgents();
    } catch {
      // The regular hypervisor poll already reports an unreachable hypervisor or a missing guest.
    } finally {
      this.#reading.delete(guest);
    }
  }

  #queryAgents(): void {
    for (const [guest, ask] of this.#awaitingAgent) {
      if (this.#askingAgent.size >= agentCallsMax) return;
      if (this.#askingAgent.has(guest)) continue;
      this.#awaitingAgent.delete(guest);
      const asked = ask().finally(() => {
        this.#askingAgent.delete(guest);
        this.#queryAgents();
      });
      this.#askingAgent.set(guest, asked);
    }
  }

  /** A call that hangs would delay the pings of `AgentWatch`, so the guest agent must first respond to a ping. */
  async #findByAgent(tracked: Tracked, probes: GuestProbes): Promise<void> {
    if ((await probes.ping(tracked.guest)) === "answered") await this.#find(tracked, probes, "agent");
  }

  /** If the source fails, its last result is kept. */
  async #find(tracked: Tracked, probes: GuestProbes, source: keyof Tracked["found"]): Promise<void> {
    const { guest, wiring: { macs = [] } = {} } = tracked;
    const found = await probes.addresses(guest, source, macs).catch(() => undefined);
    if (found !== undefined) this.#set(tracked, source, found);
  }

  #set({ found }: Tracked, source: keyof Tracked["found"], addresses: readonly string[]): void {
    this.#hasChanged ||= found[source].join() !== addresses.join();
    found[source] = addresses;
  }

  #checkUplinks(): void {
    const problems = new Map<string, string | undefined>();
    for (const tracked of this.#tracked.values()) {
      const { guest, wiring } = tracked;
      if (wiring === undefined) continue;
      for (const device of wiring.devices)
        if (!problems.has(device)) problems.set(device, this.#uplinks.problem(device));
      const text = wiring.devices.flatMap((device) => problems.get(device) ?? []).join("; ");
      if (text === (tracked.deadUplink ?? "")) continue;
      tracked.deadUplink = text || undefined;
      this.#hasChanged = true;
      this.#deps.eventLog.write(
        text === ""
          ? { level: "info", code: "UPLINK_BACK", guest, text: `${guest} no longer has a failed uplink` }
          : { level: "warning", code: "UPLINK_LOST", guest, text: `${guest}: ${text}` },
      );
    }
  }
}

function addressesOf({ found }: Tracked): readonly string[] {
  return [...new Set([...found.agent, ...found.lease, ...found.arp])].slice(0, addressesMax);
}

function reportsOf(all: readonly Tracked[]): readonly GuestNetworkReport[] {
  let remaining = maxNoticeLength - 100;
  return all.flatMap((tracked) => {
    const { guest, deadUplink } = tracked;
    const report = {
      guest,
      addresses: addressesOf(tracked),
      ...(deadUplink && { deadUplink: deadUplink.slice(0, 300) }),
    };
    if (report.addresses.length === 0 && deadUplink === undefined) return [];
    remaining -= JSON.stringify(report).length + 1;
    return remaining < 0 ? [] : [report];
  });
}
