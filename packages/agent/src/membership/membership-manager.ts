/**
 * Maintains the running agent's member list.
 *
 * The signed list is persisted before it is used. A newer list comes from another host or from a local command. It is
 * verified, saved and passed to the peer network, and its number is broadcast so that outdated hosts request it. A host
 * with the fleet key also runs the join listener and adjusts the set of voters.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Configuration, HostId, OperatorCommand, VoterId } from "@berth/claims";
import { FileWatch } from "@berth/fleet/membership/file-watch";
import { fleetPaths, lockFleetFiles } from "@berth/fleet/membership/fleet-files";
import { openFleetHome, saveMembers } from "@berth/fleet/membership/fleet-home";
import { fleetKeyFile } from "@berth/fleet/membership/fleet-key";
import { changeMembers } from "@berth/fleet/membership/fleet-ledger";
import { JoinService } from "@berth/fleet/membership/join-service";
import { ListNumbers } from "@berth/fleet/membership/list-numbers";
import { withSelfReport } from "@berth/fleet/membership/member-changes";
import { changeOfSelf, changesOf, peersOf, type SelfReport, selfReport } from "@berth/fleet/membership/member-readings";
import { RemovalNotifier } from "@berth/fleet/membership/removal-notifier";
import { VoterManager } from "@berth/fleet/membership/voter-manager";
import type { NoticeChannel } from "@berth/p2p/agent-notice";
import type { HostKey } from "@berth/p2p/identity/host-key";
import type { FleetHome, MemberDocument } from "@berth/p2p/member-document";
import type { Member, PeerNetwork } from "@berth/p2p/peer-network";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { AgentLog } from "@berth/runtime/process/agent-log";
import type { NoticeHandlers, Service } from "../core/service.ts";

/** Lets the new list reach a removed host, and its confirmation return, before it is disconnected. */
const disconnectDelayMs = 200;
/** Minimum interval between member list changes that one member's self-reports can trigger. */
const selfReportMs = 10_000;

export interface MembershipManagerDependencies {
  readonly home: FleetHome;
  readonly key: HostKey;
  /** `RecordStore.diskId`. If the member list has a different ID, the disk is new and this host reports it. */
  readonly disk: VoterId;
  readonly network: PeerNetwork & NoticeChannel;
  readonly config: () => Configuration;
  readonly operate: (command: OperatorCommand) => void;
  /** Whether any hold is active. The voters are not changed during a hold. @default never */
  readonly isHeld?: () => boolean;
  /** The hosts whose guests a change of voters would restart. @default none */
  readonly standbys?: () => readonly HostId[];
  /** Called once the peer network has a new list, and thus accepts nothing more from former keys. */
  readonly onPeersReplaced?: () => void;
  readonly log: Pick<AgentLog, "info" | "warn" | "error">;
  readonly peerAddresses?: Readonly<Record<HostId, readonly string[]>>;
  readonly networkKey?: string;
}

export class MembershipManager implements Service {
  /** Short enough that an operator does not notice the delay after a command. */
  readonly tickMs = 500;
  readonly handlers: NoticeHandlers = {
    members: (from, { document }) => this.#onDocument(from, document),
    "members-number": (from, { number }) => this.#onNumber(from, number),
    self: (from, report) => this.#onSelfReport(from, report),
  };
  readonly #deps: MembershipManagerDependencies;
  readonly #watch: FileWatch;
  readonly #joins: JoinService;
  readonly #voters: VoterManager;
  readonly #removals: RemovalNotifier;
  readonly #numbers: ListNumbers;
  readonly #reportedMs = new Map<HostId, number>();
  #members: MemberDocument;
  #disconnect: NodeJS.Timeout | undefined;
  #saving: Promise<void> = Promise.resolve();

  constructor(deps: MembershipManagerDependencies) {
    const { home, log, config, operate, network, key, networkKey } = deps;
    const { stateDir, fleet } = home;
    this.#deps = deps;
    this.#members = home.members;
    this.#watch = new FileWatch(fleetPaths(stateDir).members);
    this.#joins = new JoinService({
      stateDir,
      fleet,
      key,
      listen: home.join.listen,
      config,
      ...(networkKey !== undefined && { networkKey }),
      fleetKey: () => this.#members.fleetKey,
      onJoined: (document) => this.#apply(document),
      report: (counter, text) => network.report(counter, text),
      onProblem: (text) => log.warn("JOIN_DOOR", text),
      onState: (isOpen) => log.info("JOIN_DOOR", isOpen ? "join listener started" : "join listener stopped"),
    });
    this.#removals = new RemovalNotifier({
      path: fleetPaths(stateDir).removalNotices,
      key,
      log,
      peerAddresses: deps.peerAddresses,
      members: () => this.#members,
      isUp: (host) => this.#up().has(host),
      ...(networkKey !== undefined && { networkKey: Buffer.from(networkKey.trimEnd()) }),
    });
    this.#numbers = new ListNumbers({ network, members: () => this.#members });
    this.#voters = new VoterManager({
      members: () => this.#members,
      config,
      operate,
      up: () => this.#up(),
      standbys: deps.standbys,
      onChange: (text) => log.info("VOTERS_CHANGE", text),
    });
  }

  get members(): MemberDocument {
    return this.#members;
  }

  /** A removed host gets no lease, and no peer accepts its messages. */
  get isRemoved(): boolean {
    return this.#members.members.every(({ peerId }) => peerId !== this.#deps.key.peerId);
  }

  get joinAddresses(): readonly string[] {
    return this.#joins.addresses;
  }

  /**
   * The member list as peers for the network. While the list has an outdated address for this host, no peer can dial
   * it, so this host is given no address and therefore dials all others.
   */
  get peers(): readonly Member[] {
    const peers = peersOf(this.#members.members, this.#deps.peerAddresses);
    const { home, key } = this.#deps;
    if (home.advertise === undefined || this.#selfReport() === undefined) return peers;
    return peers.map((peer) => (peer.peerId === key.peerId ? { ...peer, addresses: [] } : peer));
  }

  start(): void {
    this.#deps.network.replaceMembers(this.peers);
    this.#logIfRemoved();
    this.tick();
  }

  async stop(): Promise<void> {
    clearTimeout(this.#disconnect);
    await Promise.all([this.#joins.stop(), this.#removals.stop()]);
    await this.#saving;
  }

  onPeerUp(host: HostId): void {
    const { network } = this.#deps;
    network.sendNotice(host, this.#numbers.own);
    const report = this.#selfReport();
    if (report !== undefined) network.sendNotice(host, { kind: "self", ...report });
  }

  tick(): void {
    if (this.#watch.hasChanged()) this.#readFile();
    this.#numbers.tick();
    const canSign = !this.isRemoved && existsSync(join(this.#deps.home.stateDir, fleetKeyFile));
    this.#joins.tick(canSign);
    if (!canSign) return;
    const report = this.#selfReport();
    if (report !== undefined) this.#onSelfReport(this.#deps.home.self, report);
    if (this.#deps.isHeld?.() !== true) this.#voters.tick(performance.now());
    this.#removals.tick(performance.now());
  }

  #readFile(): void {
    const { home, log } = this.#deps;
    try {
      this.#apply(openFleetHome(home.stateDir).members);
    } catch (error) {
      log.warn("FLEET_INVALID", `the member list on disk was rejected: ${reasonOf(error)}`);
    }
  }

  /** Activates a member list that is already verified and persisted. */
  #apply(document: MemberDocument): void {
    if (document.number <= this.#members.number) return;
    const { network, log, home } = this.#deps;
    const before = this.#members;
    this.#members = document;
    log.info("FLEET_MEMBERS", `member list ${document.number} is in force: ${changesOf(before, document)}`);
    const isSigner = existsSync(join(home.stateDir, fleetKeyFile));
    if (isSigner) this.#removals.changed(before, document);
    network.broadcastNotice(isSigner ? { kind: "members", document } : this.#numbers.own);
    clearTimeout(this.#disconnect);
    const isMemberRemoved = before.members.some(({ peerId }) => !document.members.some((one) => one.peerId === peerId));
    const disconnect = () => this.#replacePeers(this.isRemoved && !isSigner ? [] : this.peers);
    // The signers and the removed host stay connected briefly. All other hosts disconnect it immediately.
    if (isMemberRemoved && (isSigner || this.isRemoved)) this.#disconnect = setTimeout(disconnect, disconnectDelayMs);
    else disconnect();
    this.#logIfRemoved();
  }

  #replacePeers(peers: readonly Member[]): void {
    this.#deps.network.replaceMembers(peers);
    this.#deps.onPeersReplaced?.();
  }

  #logIfRemoved(): void {
    if (!this.isRemoved) return;
    const { home, log } = this.#deps;
    const text = `${home.self} was removed from fleet ${home.fleet}: it no longer gets a lease, and its guests pause`;
    log.error("FLEET_REMOVED", text);
  }

  #selfReport(): SelfReport | undefined {
    const { disk, key, home } = this.#deps;
    return selfReport(this.#members, key.peerId, { disk, addresses: home.advertise });
  }

  /**
   * Two signers that were restored or readdressed apart have each signed a list of the same number with only their own
   * new entry. A signer therefore reports its entry even if its own list has it, and the lists become equal.
   */
  #onNumber(from: HostId, number: number): void {
    const { network, home, key } = this.#deps;
    this.#numbers.receive(from, number);
    this.#removals.onNumber(from, number);
    if (number !== this.#members.number) return;
    const isSigner = existsSync(join(home.stateDir, fleetKeyFile));
    const listed = isSigner ? this.#members.members.find(({ peerId }) => peerId === key.peerId) : undefined;
    const entry = this.#selfReport() ?? listed;
    if (entry !== undefined) network.sendNotice(from, { kind: "self", disk: entry.disk, addresses: entry.addresses });
  }

  #onDocument(from: HostId, document: MemberDocument): void {
    const { network, home } = this.#deps;
    this.#removals.onNumber(from, document.number);
    if (document.number <= this.#members.number) {
      if (document.number === this.#members.number && document.signature === this.#members.signature) return;
      network.report("replayed", `${from} sent member list ${document.number}, which is not newer`, from);
      return;
    }
    // Take the lock: a command may be writing the list concurrently.
    this.#saving = this.#saving.then(async () => {
      const lock = await lockFleetFiles(home.stateDir);
      try {
        if (document.number > this.#members.number) this.#apply(saveMembers(home.stateDir, document));
      } finally {
        lock.release();
      }
    });
    this.#saving = this.#saving.catch((error: unknown) => {
      const isRefused = error instanceof AgentError && error.code === "FLEET_INVALID";
      network.report(isRefused ? "bad-proof" : "malformed", `member list from ${from}: ${reasonOf(error)}`, from);
    });
  }

  #onSelfReport(from: HostId, report: SelfReport): void {
    const { home, log } = this.#deps;
    if (!existsSync(join(home.stateDir, fleetKeyFile))) return;
    const { disk, addresses } = report;
    if (withSelfReport(this.#members, from, { disk, addresses }).kind === "same") return;
    const now = performance.now();
    if (now - (this.#reportedMs.get(from) ?? Number.NEGATIVE_INFINITY) < selfReportMs) return;
    this.#reportedMs.set(from, now);
    this.#saving = this.#saving
      .then(async () => {
        const outcome = await changeMembers(home.stateDir, Date.now(), (body) =>
          withSelfReport(body, from, { disk, addresses }),
        );
        if (outcome.kind === "changed") {
          log.warn("MEMBER_CHANGED", changeOfSelf(from, this.#members, report));
          this.#apply(outcome.document);
        } else if (outcome.kind === "refused") log.warn("MEMBER_REFUSED", outcome.why);
      })
      .catch((error: unknown) => log.warn("FLEET_INVALID", `${from} cannot be re-signed: ${reasonOf(error)}`));
  }

  #up(): ReadonlySet<HostId> {
    const { network } = this.#deps;
    const up = network.members().filter(({ state }) => state === "up");
    return new Set([network.self, ...up.map(({ member }) => member.hostId)]);
  }
}
