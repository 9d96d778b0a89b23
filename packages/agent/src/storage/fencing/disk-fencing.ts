import type { GuestId, HostId } from "@berth/claims";
import { fencedDisks } from "@berth/host-policy/fenced-disks";
import { describeProtection } from "@berth/host-policy/write-protection";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { diskFenceOf } from "@berth/runtime/config/disk-fence";
import { type FencingConfig, poweredHosts } from "@berth/runtime/config/fencing";
import {
  diskFenceMs,
  diskHost,
  FenceCoverage,
  type FencedDisk,
  type FenceLevel,
  type FenceRequest,
  Fencer,
  type FenceTarget,
  runDiskFence,
  runFenceAgent,
} from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import type { NoticeHandlers, Service } from "../../core/service.ts";
import { Unfencing } from "./unfencing.ts";

interface Dependencies extends Pick<HostContext, "agent" | "home" | "network" | "eventLog" | "policy" | "ownership"> {
  readonly recordedXml: (guest: GuestId) => string | undefined;
  /** Delay before a fenced host is powered on again. @default the time limit of a fence */
  readonly powerOnDelayMs?: number;
}

/** Time limit for releasing NFS locks: what `diskFenceMs` leaves of the protocol's 60 s per action. */
const lockReleaseMs = 8_000;
const noDevices: FencingConfig = { action: "off", devices: [], levels: [] };

/** Fences a guest's former host with fence devices or else `disk_fence`, and then releases that host's NFS locks. */
export class DiskFencing implements Service {
  readonly handlers: NoticeHandlers = { "powered-off": (_from, target) => this.#recordPoweredOff(target) };
  readonly #deps: Dependencies;
  readonly #config: FencingConfig;
  readonly #fencer = new Fencer((target, devices) => this.#onPoweredOff(target, devices));
  readonly #unfencing: Unfencing;
  /** The newest incarnation of each host that some member has powered off. */
  readonly #poweredOff = new Map<HostId, number>();
  readonly #powerOns = new Map<HostId, { readonly inc: number; readonly timer: NodeJS.Timeout }>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.#config = dependencies.agent.fencing ?? noDevices;
    this.#unfencing = new Unfencing(this.#config, dependencies);
  }

  tick(): void {
    this.#unfencing.tick();
  }

  stop(): void {
    for (const { timer } of this.#powerOns.values()) clearTimeout(timer);
  }

  onFrozenGuests(guests: readonly GuestId[]): void {
    this.#unfencing.frozen = guests;
  }

  onPeerUp(peer: HostId): void {
    for (const [host, inc] of this.#poweredOff) this.#deps.network.sendNotice(peer, { kind: "powered-off", host, inc });
  }

  /** Call before a guest starts or arrives here. @throws AgentError if a SAN fence does not admit this host */
  async admit(guest: GuestId): Promise<void> {
    if (!this.#config.devices.some(({ cuts }) => cuts === "san")) return;
    const { coverage, disks } = this.#storageOf(guest);
    await this.#unfencing.verify(coverage.gates(disks, this.#deps.home.self));
  }

  /** Whether a failover from a host would wait for `confirm-dead`, which is refused while that host is alive. */
  needsOperator(guest: GuestId, from = this.#deps.home.self): boolean {
    if (diskFenceOf(this.#deps.agent.diskFence) !== "confirmed") return false;
    const { coverage, disks } = this.#storageOf(guest);
    return (disks.length > 0 ? disks : [undefined]).some((disk) => coverage.levels(disk, from).length === 0);
  }

  canPowerOff(host: HostId): boolean {
    return poweredHosts(this.#config).includes(host);
  }

  describe(guest: GuestId): readonly string[] {
    const { coverage, disks } = this.#storageOf(guest);
    return describeProtection(disks, this.#deps.agent, coverage);
  }

  /** Returns a sentence describing what was done. @throws AgentError if the host may still be able to write */
  async fence(target: FenceTarget, guest: GuestId): Promise<string> {
    const { host } = target;
    const { coverage, disks } = this.#storageOf(guest);
    const request: FenceRequest = {
      ...target,
      deadlineMs: performance.now() + diskFenceMs,
      isNeeded: (level) => this.#isNeeded(target, guest, level),
    };
    // The levels for an unknown disk are those that cut the power.
    const methods = target.needsPowerOff
      ? [await this.#runLevels(coverage.levels(undefined, host), request)]
      : await this.#fenceWrites(coverage, disks, request, guest);
    const freed = await this.#freeLocks(coverage.lockReleasers(disks, host), request, guest);
    const text =
      methods.length > 0
        ? `${host} fenced from the disks of ${guest} (${[...new Set(methods)].join(", ")})`
        : `no fence device stops writes of ${host} to the disks of ${guest}`;
    return freed ? `${text}; its NFS locks are released` : text;
  }

  async #fenceWrites(coverage: FenceCoverage, disks: readonly FencedDisk[], request: FenceRequest, guest: GuestId) {
    const { diskFence } = this.#deps.agent;
    const fallback = diskFenceOf(diskFence);
    const known = disks.length > 0 ? disks : [undefined];
    const covered = known.filter((disk) => coverage.levels(disk).length > 0);
    const methods: string[] = [];
    try {
      const deadlineMs = request.deadlineMs - (fallback === "command" ? diskFenceMs / 3 : 0);
      const plans = new Map(covered.map((disk) => coverage.levels(disk, request.host)).map((p) => [keyOf(p), p]));
      for (const levels of plans.values()) methods.push(await this.#runLevels(levels, { ...request, deadlineMs }));
      if (covered.length === known.length || fallback === undefined) return methods;
    } catch (error) {
      if (fallback !== "command") throw error;
      const text = `fencing ${request.host} falls back to disk_fence: ${reasonOf(error)}`;
      this.#deps.eventLog.write({ level: "warning", code: "DISK_FENCE_FAILED", guest, host: request.host, text });
    }
    if (!request.isNeeded([])) return [alreadyOff];
    if (fallback === "confirmed")
      throw new AgentError(
        "REFUSED",
        `no fence device covers them; \`berth confirm-dead ${request.host}\` lets it start`,
      );
    await runDiskFence(diskFence, request.host, guest, Math.ceil((request.deadlineMs - performance.now()) / 1e3) * 1e3);
    return [...methods, "disk_fence"];
  }

  async #runLevels(levels: readonly FenceLevel[], request: FenceRequest): Promise<string> {
    const { host } = request;
    if (levels.length === 0)
      throw new AgentError(
        "REFUSED",
        `no fence device lists ${host}; if it is off, run \`berth confirm-dead ${host}\``,
      );
    // Only a registered host can preempt a SCSI reservation. If registration fails, the fence agent reports why.
    if (levels[0]?.some(({ cuts }) => cuts === "san")) await this.#unfencing.settled();
    const level = await this.#fencer.fence(levels, request);
    this.#unfencing.onUsed(level);
    return level.length === 0 ? alreadyOff : level.map(({ name }) => name).join(", ");
  }

  /** Releases the fenced host's NFS locks. A failure only delays the guest until the NFS server's lease expires. */
  async #freeLocks(devices: FenceLevel, request: FenceRequest, guest: GuestId): Promise<boolean> {
    if (devices.length === 0) return false;
    try {
      const deadlineMs = performance.now() + lockReleaseMs;
      return (await this.#fencer.fence([devices], { ...request, deadlineMs })).length > 0;
    } catch (error) {
      const text = `${guest} waits for the NFS server to release the locks of ${request.host}: ${reasonOf(error)}`;
      this.#deps.eventLog.write({ level: "warning", code: "DISK_FENCE_FAILED", guest, host: request.host, text });
      return false;
    }
  }

  #isNeeded({ host, inc }: FenceTarget, guest: GuestId, level: FenceLevel): boolean {
    const { ownership } = this.#deps;
    if (!ownership.owns(guest) || ownership.standing().leaseRemainingMs <= 0)
      throw new AgentError("ABORTED", "this host no longer has the guest's claim and a lease");
    const advert = ownership.gossip().find(({ entry }) => entry.origin === host && entry.body?.kind === "host");
    const hostAdvert = advert?.entry.body?.kind === "host" ? advert.entry.body : undefined;
    if (hostAdvert !== undefined && hostAdvert.inc > inc) return false;
    const isOff = (this.#poweredOff.get(host) ?? -1) >= inc;
    if (!level.some(({ cuts }) => cuts === "nfs-locks")) return !isOff;
    // NFS locks survive a power-off. But a host that gave up only this guest needs its other locks for as long as it
    // has a lease, even if it is silent. Pinned guests do not count, or each would delay every failover from its host.
    const reason = ownership.mayRunGuests(host, inc);
    return isOff || reason === undefined || reason === "unfenced";
  }

  #storageOf(guest: GuestId) {
    const { policy, home, recordedXml } = this.#deps;
    const host = diskHost(policy.resolveVolume);
    const disks = fencedDisks(policy.promises.get(guest), recordedXml(guest), host);
    return { disks, coverage: new FenceCoverage(this.#config, home.self, host) };
  }

  #recordPoweredOff({ host, inc }: FenceTarget): void {
    this.#poweredOff.set(host, Math.max(inc, this.#poweredOff.get(host) ?? inc));
  }

  /**
   * Announces a power-off and, for `action: reboot`, schedules the power-on. The fence agent's own `reboot` is never
   * used. Other new owners skip their fence once they have the notice, and the delay outlasts fences already in
   * progress, so the host is power-cycled once however many hosts fence it.
   */
  #onPoweredOff(target: FenceTarget, devices: FenceLevel): void {
    const { network, powerOnDelayMs = diskFenceMs } = this.#deps;
    const { host, inc } = target;
    if (this.#powerOns.get(host)?.inc === inc) return;
    this.#recordPoweredOff(target);
    network.broadcastNotice({ kind: "powered-off", host, inc });
    clearTimeout(this.#powerOns.get(host)?.timer);
    const timer = setTimeout(() => this.#config.action === "reboot" && this.#powerOn(host, devices), powerOnDelayMs);
    this.#powerOns.set(host, { inc, timer: timer.unref() });
  }

  /** Powers on in reverse order, because a BMC responds only after its outlets are on. */
  async #powerOn(host: HostId, devices: FenceLevel): Promise<void> {
    const { eventLog } = this.#deps;
    for (const device of devices.toReversed()) {
      try {
        await runFenceAgent(device, host, "on", diskFenceMs);
        eventLog.write({ level: "info", code: "HOST_POWERED_ON", host, text: `${host} switched on (${device.name})` });
      } catch (error) {
        const text = `${host} was fenced, but could not be switched on again: ${reasonOf(error)}`;
        eventLog.write({ level: "warning", code: "HOST_POWER_ON_FAILED", host, text });
      }
    }
  }
}

const alreadyOff = "already switched off or restarted";

function keyOf(levels: readonly FenceLevel[]): string {
  return levels.map((level) => level.map(({ name }) => name).join()).join(" ");
}
