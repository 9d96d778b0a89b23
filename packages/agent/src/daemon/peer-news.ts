/**
 * What hosts tell each other beside the protocol, so that a person may ask any of them: facts, troubles and what happened. Here is also what this
 * host has to complain of, of itself and of others.
 */
import type { HostId, Note } from "@berth/claims";
import type { AgentNotice, HostFactsNotice, HostHealth, ReportedEvent, StorePosition } from "@berth/p2p/agent-notice";
import type { MemberDocument } from "@berth/p2p/member-document";
import { fleetPaths } from "../fleet/fleet-files.ts";
import { KeyCopyWatch } from "../fleet/key-copies.ts";
import { condemnStore } from "../store/old-copy-guard.ts";
import type { AgentComponents } from "./agent-components.ts";
import { DiskMemory } from "./disk-memory.ts";
import { FactsExchange } from "./facts-exchange.ts";
import { fleetHosts } from "./fleet-hosts.ts";
import { GuestOutlook } from "./guest-outlook.ts";
import { HoldExchange } from "./hold-exchange.ts";
import type { HostWorks } from "./host-works.ts";
import { JournalExchange } from "./journal-exchange.ts";
import { ownFacts } from "./own-facts.ts";
import { lostNameProblem, ownTroubles, TwinNotes } from "./own-troubles.ts";
import { RoomWatch } from "./room-watch.ts";
import { TroubleExchange } from "./trouble-exchange.ts";

/** What the agent knows and this does not. */
export interface PeerNewsLinks {
  readonly works: HostWorks;
  readonly members: () => MemberDocument;
  /** Why the promise is weaker here than it should be. */
  readonly degraded: () => readonly string[];
  /** Ends the agent. */
  readonly failed: (error: unknown) => void;
}

/** News for people goes from each host to each other: every second among 12 hosts, every 9 s among 30, every minute at least. */
function ticksBetweenNews(hosts: number): number {
  return Math.min(60, Math.max(1, Math.round((hosts / 10) ** 2)));
}

/** The news of one host and of its peers. */
export class PeerNews {
  readonly facts: FactsExchange;
  readonly room: RoomWatch;
  readonly holds: HoldExchange;
  readonly #outlook: GuestOutlook;
  readonly #parts: AgentComponents;
  readonly #links: PeerNewsLinks;
  readonly #troubles: TroubleExchange;
  readonly #journals: JournalExchange;
  readonly #keyCopies: KeyCopyWatch;
  readonly #twins = new TwinNotes();
  readonly #disks = new DiskMemory();
  #ticks = 0;

  constructor(components: AgentComponents, links: PeerNewsLinks) {
    const { network: channel, store, journal, home } = components;
    const { stateDir: folder } = home;
    const nowMs = () => performance.now();
    this.#parts = components;
    this.#links = links;
    this.facts = new FactsExchange({ channel, facts: () => this.ownFacts() });
    this.#troubles = new TroubleExchange({
      ...{ channel, nowMs, own: () => this.#ownTroubles() },
      disk: () => ({ id: store.diskId, commit: store.commit }),
    });
    this.#journals = new JournalExchange({ channel, wallMs: () => Date.now() });
    this.holds = new HoldExchange({ channel, standing: () => links.works.loop.standing() });
    this.#outlook = new GuestOutlook(components, links.works.guests);
    journal.listen((event) => {
      this.#journals.add(event);
      this.#outlook.stir();
    });
    this.#keyCopies = new KeyCopyWatch(folder);
    this.room = new RoomWatch({ folder, nowMs, note: (note) => this.#note(note) });
  }

  /** By host, this one included. */
  get troubles(): ReadonlyMap<HostId, HostHealth> {
    return new Map([[this.#parts.home.self, this.#ownTroubles()], ...this.#troubles.heard]);
  }

  /** Of other hosts. */
  get journals(): ReadonlyMap<HostId, readonly ReportedEvent[]> {
    return new Map(this.#journals.heard);
  }

  take(from: HostId, notice: AgentNotice): void {
    this.facts.take(from, notice, this.#parts.clock.now());
    this.#troubles.take(from, notice);
    this.#journals.take(from, notice);
    this.holds.take(from, notice);
    if (notice.kind === "journal") this.#outlook.stir();
    if (notice.kind === "troubles") this.#compareDisk(from, notice.disk);
    if (notice.kind === "set-back") this.#doubtOwnDisk(from, notice.disk);
  }

  peerUp(host: HostId): void {
    for (const exchange of [this.facts, this.#troubles, this.#journals, this.holds]) exchange.peerUp(host);
  }

  /** To be called about once a second. */
  tick(members: ReadonlySet<HostId>): void {
    for (const part of [this.facts, this.#troubles, this.#journals, this.#disks, this.holds]) part.retain(members);
    const ticks = ticksBetweenNews(members.size);
    this.facts.tick(this.#parts.clock.now(), ticks);
    this.holds.tick();
    this.#ticks += 1;
    if (this.#ticks % ticks === 0) for (const part of [this.#outlook, this.#troubles, this.#journals]) part.tick();
    const peers = this.#parts.network.members();
    for (const note of this.#twins.look(peers)) this.#note(note);
    for (const { member, cloneAddresses } of peers) if (cloneAddresses !== undefined) this.#disks.clear(member.hostId);
    void this.room.tick();
  }

  /** Whether every host with guests has this host's policy in force. */
  allHavePolicy(): boolean {
    const { digest, bad } = this.#links.works.policy.inForce;
    const { home, clock, network } = this.#parts;
    const others = fleetHosts(this.#links.members()).filter(({ host, hypervisor }) => hypervisor && host !== home.self);
    const hosts = others.map(({ host }) => host);
    if (digest === "" || bad || !this.facts.allHave(digest, hosts, clock.now())) return false;
    // In a large fleet a word is believed for minutes, and a host that is cut off may have another policy by now.
    return network.members().every(({ member, state }) => state === "up" || !hosts.includes(member.hostId));
  }

  ownFacts(): HostFactsNotice {
    const { policy, guests, hypervisors, loop } = this.#links.works;
    return ownFacts({
      config: loop.config,
      policyDigest: policy.inForce.digest,
      policyProblem: policy.problem,
      degraded: this.#links.degraded(),
      hypervisors: hypervisors.types.map((type) => ({ type, reachable: guests.isUp })),
      peers: this.#parts.network.members(),
    });
  }

  #compareDisk(host: HostId, said: StorePosition): void {
    this.#note(this.#disks.heard(host, said));
    const disk = this.#disks.newest(host) ?? said;
    if (disk.commit > said.commit) this.#parts.network.sendNotice(host, { kind: "set-back", disk });
  }

  #doubtOwnDisk(witness: HostId, seen: StorePosition): void {
    const { store, home } = this.#parts;
    if (seen.id !== store.diskId || seen.commit <= store.commit) return;
    const why = `it is at commit ${store.commit}, and ${witness} has seen it at ${seen.commit}`;
    this.#links.failed(condemnStore(fleetPaths(home.stateDir).store, why));
  }

  #ownTroubles(): HostHealth {
    const { startFaults, policy, schedule } = this.#links.works;
    startFaults.retain((guest) => policy.promises.has(guest));
    const pending = (schedule.last?.promises ?? [])
      .filter((report) => report.pending.length > 0 && report.kind === "guest")
      .flatMap(({ name, pending: changes }) => changes.map(({ what, why, tag }) => ({ name, what, why, tag })));
    const troubles = ownTroubles({
      nameProblem: this.#parts.home.hypervisor ? lostNameProblem(this.#parts.home.self, policy.inForce) : undefined,
      diskProblem: this.room.room?.problem,
      keyProblem: this.#keyCopies.trouble(this.#links.members()),
      peers: this.#parts.network.members(),
      setBack: this.#disks.troubles,
      startFaults: startFaults.all,
    });
    return { ...troubles, ...this.#outlook.latest, pending, signs: this.#keyCopies.isHere };
  }

  #note(note: Note | undefined): void {
    if (note !== undefined) this.#parts.journal.write(note);
  }
}
