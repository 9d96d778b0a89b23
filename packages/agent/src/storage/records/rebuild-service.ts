/** Connects the rebuild machines of `@berth/records` to this host's files, its policy and the peer network. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { GuestId, HostId } from "@berth/claims";
import {
  ownGuests,
  readRebuild,
  readSavedGuests,
  savedGuestsFile,
  writeRebuild,
} from "@berth/fleet/membership/rebuild-files";
import { creationTagName } from "@berth/host-policy/creation-tag";
import { currentCreationTag } from "@berth/host-policy/current-creation-tag";
import { readFollowed } from "@berth/host-policy/rollout/followed-policy";
import { newestForAll } from "@berth/host-policy/rollout/policy-history";
import { defaultPlannerSettings, statedText, volumePath } from "@berth/planner";
import { sourceAt } from "@berth/records/disks";
import type { EarlierGuest, Rebuild } from "@berth/records/rebuild/rebuild";
import type { RebuildCheckPorts } from "@berth/records/rebuild/rebuild-check";
import { RebuildKeeper } from "@berth/records/rebuild/rebuild-keeper";
import { disksOf } from "@berth/records/written-disks";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Pool } from "@berth/runtime/config/pool";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../../core/service.ts";
import { taskOf } from "../../core/tasks.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import { decodeRecord } from "./record-encoding.ts";
import type { RecordExchange } from "./record-exchange.ts";
import type { StateRecordStore, StoredRecord } from "./state-record-store.ts";

interface Dependencies extends Omit<HostContext, "agent" | "clock"> {
  readonly membership: Pick<Membership, "members">;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly hypervisors: Pick<HostHypervisors, "hasMemory">;
  readonly records: Pick<StateRecordStore, "get" | "offer">;
  readonly recordExchange: Pick<RecordExchange, "publish">;
  readonly pools: {
    readonly declared: ReadonlyMap<string, unknown>;
    named(name: string): Promise<Pool>;
    volumes(pool: Pool): { list(): Promise<readonly string[]> };
  };
}

/** Keeps each notice below its size limit. */
const guestsPerNotice = 500;
/** Ticks between repetitions of an unfinished rebuild, which make up for lost notices. */
const ticksPerResend = 10;

export class RebuildService implements Service {
  readonly handlers: NoticeHandlers = { rebuild: (from, notice) => this.#receive(from, notice) };
  readonly keeper: RebuildKeeper;
  readonly checkPorts: RebuildCheckPorts;
  readonly #deps: Dependencies;
  readonly #parts = new Map<HostId, readonly EarlierGuest[]>();
  #unwritten: Rebuild | undefined;
  #problem = "";
  #ticks = 0;

  /** @throws AgentError FLEET_INVALID for a damaged file */
  constructor(dependencies: Dependencies) {
    const { config, home, policy, ownership, hypervisors, protocol, pools } = dependencies;
    const { stateDir } = config;
    this.#deps = dependencies;
    const guestPorts = {
      writesData: (guest: GuestId) => !policy.isManaged(guest) && hypervisors.hasMemory(guest),
      creationOf: (guest: GuestId) => this.#creationOf(guest),
    };
    this.keeper = new RebuildKeeper(
      {
        ...guestPorts,
        self: home.self,
        records: dependencies.records,
        wallClockMs: Date.now,
        members: () => this.#members(),
        isAdmitted: () => ownership.standing().leaseRemainingMs > 0 || ownership.standing().voter?.active === true,
        promisedGuests: () => [...policy.guests.keys()],
        definedGuests: () => this.#definedGuests(),
        isActive: (guest) => [...ownership.advertsOf(guest).values()].some(({ state }) => state !== "off"),
        ownGuests: () => ownGuests(stateDir),
        offer: (record) => void this.#offer(decodeRecord(record)).catch((error: unknown) => this.#warn(error)),
        applyStops: (orders) => protocol.handle({ kind: "saved-stops", orders }),
        discardBackup: () => rmSync(join(stateDir, savedGuestsFile), { force: true }),
        onChanged: (rebuild) => this.#onChanged(rebuild),
      },
      readRebuild(stateDir),
      readSavedGuests(stateDir),
    );
    this.checkPorts = {
      ...guestPorts,
      keeper: this.keeper,
      statedText(guest) {
        const promise = policy.promises.get(guest);
        return promise && statedText(promise);
      },
      disksWithNewTpm: (guest) => this.#disksWithNewTpm(guest),
      builtDisk: (guest) => this.#builtDisk(guest),
      volumes: () =>
        taskOf(async () => {
          const lists = [...pools.declared.keys()].map(async (name) => pools.volumes(await pools.named(name)).list());
          return (await Promise.all(lists)).flat();
        }),
    };
  }

  start(): void {
    this.keeper.start();
  }

  tick(): void {
    this.#orWarn(() => this.keeper.tick());
    this.#write();
    this.#ticks += 1;
    if (this.keeper.rebuild?.isComplete === false && this.#ticks % ticksPerResend === 0) this.#publish();
  }

  /**
   * The protocol reports a reset before it stores it, so a failed write here ends the agent without the reset. The rest
   * is deferred, because the protocol is still handling the command.
   */
  onQuorumReset(): void {
    const { config, ownership, membership } = this.#deps;
    const { voter, config: known } = ownership.standing();
    const rebuild = this.keeper.beginsAtReset(voter?.active === true, known.number, membership.members.number);
    if (rebuild === undefined) return;
    writeRebuild(config.stateDir, rebuild);
    queueMicrotask(() => this.#orWarn(() => this.keeper.learn(rebuild)));
  }

  onPeerUp(host: HostId): void {
    const { rebuild } = this.keeper;
    if (rebuild === undefined || !this.#members().includes(host)) return;
    const total = rebuild.guests.length;
    for (let offset = 0; offset === 0 || offset < total; offset += guestsPerNotice) {
      const guests = rebuild.guests.slice(offset, offset + guestsPerNotice);
      this.#deps.network.sendNotice(host, { kind: "rebuild", version: 1, offset, total, part: { ...rebuild, guests } });
    }
  }

  #receive(from: HostId, { offset, total, part }: NoticeOf<"rebuild">): void {
    const before = offset === 0 ? [] : this.#parts.get(from);
    this.#parts.delete(from);
    if (before?.length !== offset) return;
    const guests = [...before, ...part.guests];
    if (guests.length < total) this.#parts.set(from, guests);
    else {
      this.#orWarn(() => this.keeper.learn({ ...part, guests }));
      if (!part.isComplete && this.keeper.rebuild?.isComplete) this.onPeerUp(from);
    }
  }

  #onChanged(rebuild: Rebuild): void {
    this.#unwritten = rebuild;
    this.#write();
    this.#publish();
    this.#deps.events.emit("rebuild-changed");
  }

  #publish(): void {
    const { network, home } = this.#deps;
    for (const { member, state } of network.liveness())
      if (state === "up" && member.hostId !== home.self) this.onPeerUp(member.hostId);
  }

  #write(): void {
    this.#orWarn(() => {
      if (this.#unwritten !== undefined) writeRebuild(this.#deps.config.stateDir, this.#unwritten);
      this.#unwritten = undefined;
    });
  }

  async #offer(record: StoredRecord): Promise<void> {
    const { records, recordExchange, events } = this.#deps;
    if (!(await records.offer(record))) return;
    recordExchange.publish(record);
    events.emit("record-changed", record.guest);
  }

  #members(): readonly HostId[] {
    return this.#deps.membership.members.members.flatMap(({ hostId, role }) => (role === "observer" ? [] : hostId));
  }

  #creationOf(guest: GuestId): "before" | "since" | undefined {
    const { policy, home } = this.#deps;
    const tags = policy.promises.get(guest)?.meta.filter((tag) => tag.startsWith(creationTagName)) ?? [];
    if (tags.length === 0) return undefined;
    return tags.includes(currentCreationTag(guest, home.members, this.keeper.rebuild)) ? "since" : "before";
  }

  #definedGuests(): readonly GuestId[] | undefined {
    const { home, config, policy, domains } = this.#deps;
    if (!home.hypervisor) return [];
    const { number = 0, path = null } = readFollowed(config.stateDir) ?? {};
    const isLoaded = policy.inForce.generation > 0 && (path === null || policy.inForce.files.includes(path));
    const isNewest = isLoaded && number >= (newestForAll(config.stateDir)?.number ?? 0);
    return isNewest && domains.isReachable ? [...domains.byName.keys()] : undefined;
  }

  #builtDisk(guest: GuestId): string | undefined {
    const { policy, config } = this.#deps;
    const promise = policy.promises.get(guest);
    return promise && volumePath(promise, { ...defaultPlannerSettings, volumeDirectory: config.volumeDir });
  }

  #disksWithNewTpm(guest: GuestId) {
    const { policy, domains } = this.#deps;
    const promise = policy.promises.get(guest);
    if (promise === undefined || domains.byName.has(guest) || !statedText(promise).includes("<tpm")) return [];
    const path = this.#builtDisk(guest);
    const stated = disksOf(promise.resources.spec?.xml ?? "").map(({ source }) => source);
    return path === undefined ? stated : [...stated, sourceAt(path)];
  }

  /** The next tick repeats what has failed. */
  #orWarn(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#warn(error);
    }
  }

  #warn(error: unknown): void {
    const text = `the files of the fleet's rebuild in ${this.#deps.config.stateDir} cannot be used: ${reasonOf(error)}`;
    if (text !== this.#problem) this.#deps.eventLog.write({ level: "warning", code: "DEFINITION", text });
    this.#problem = text;
  }
}
