import { readdirSync, readlinkSync } from "node:fs";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { AgentError } from "@berth/runtime/agent-error";
import type { Acquisition } from "../backend.ts";
import { attempt, readAttribute } from "../kernel-files.ts";
import { readMounts } from "../mounts.ts";
import type { RunTool } from "../run-tool.ts";
import { type DrbdResource, drbdEnvironment } from "./config.ts";
import { parseRunningOptions, type RunningOptions } from "./settings.ts";
import { type DrbdStatus, hasGoodData, isPeerInSync, parseDrbdStatus, parseProcDrbd, summarize } from "./status.ts";

const sigkillBit = 1n << 8n;

/** Timeout of a promotion, which includes the `fence-peer` handler's wait for a quorum. */
const promotionTimeoutMs = 30_000;
/** Time allowed for the previous owner to demote after a clean stop, and for a killed process to close the device. */
const settleMs = 3_000;
const pollMs = 100;

type ReadKernelFile = (path: string) => string | undefined | Promise<string | undefined>;

const queues = new Map<string, Promise<unknown>>();

export class DrbdReplica {
  readonly resource: DrbdResource;
  readonly #run: RunTool;
  readonly #read: ReadKernelFile;

  constructor(resource: DrbdResource, run: RunTool, read: ReadKernelFile = readAttribute) {
    this.#read = read;
    this.resource = resource;
    this.#run = run;
  }

  /** Not queued behind role changes, because a promotion's handler needs it. @throws if the resource is down */
  async status(): Promise<DrbdStatus> {
    const { peers, replicas } = this.resource;
    const sizesKiB = new Map<number, number>();
    for (const minor of this.resource.volumes.keys())
      sizesKiB.set(minor, Number((await this.#read(`/sys/block/drbd${minor}/size`)) ?? 0) / 2);
    const status =
      parseProcDrbd((await this.#read("/proc/drbd")) ?? "", sizesKiB) ??
      parseDrbdStatus(
        await this.#tool("drbdsetup", ["events2", "--now", "--statistics"]),
        peers.filter((peer) => !replicas.includes(peer)),
      );
    if (status === undefined) throw this.#error(`is down: run drbdadm up ${this.resource.name}`);
    return status;
  }

  async runningOptions(): Promise<RunningOptions> {
    return parseRunningOptions(await this.#tool("drbdsetup", ["show", "--show-defaults"]));
  }

  promoteForStart({ formerOwners, requireClaim }: Pick<Acquisition, "formerOwners" | "requireClaim">): Promise<void> {
    return this.#exclusively(async () => {
      let status = await this.status();
      if (!hasGoodData(status)) throw this.#error(`has no up-to-date data on this host (${summarize(status)})`);
      if (status.role === "Primary") {
        // Somebody else may have promoted both replicas. The other one must then give way as for any promotion.
        if (!isUnfenced(status) && status.peerRole !== "Primary") return;
        // Only a new promotion makes DRBD call the handler again.
        await this.#becomeSecondary(status);
        status = await this.status();
      }
      if (formerOwners.length > 0 && status.peerRole !== "Secondary" && status.connection !== "StandAlone") {
        requireClaim();
        await this.#tool("drbdadm", ["disconnect", "--force"]);
      } else if (status.peerRole === "Primary") await this.#awaitPeerDemotion();
      await this.#tool("drbdadm", ["primary"], promotionTimeoutMs);
    });
  }

  /** The migration source stays primary. DRBD propagates `allow-two-primaries` to a connected peer. */
  promoteForMigration(): Promise<void> {
    return this.#exclusively(async () => {
      const status = await this.status();
      if (!hasGoodData(status) || !isPeerInSync(status))
        throw this.#error(`needs two connected, up-to-date replicas for a live migration (${summarize(status)})`);
      if (status.role === "Primary") return;
      await this.#tool("drbdadm", ["net-options", "--allow-two-primaries=yes"]);
      await this.#tool("drbdadm", ["primary"], promotionTimeoutMs);
    });
  }

  demote(): Promise<void> {
    return this.#exclusively(async () => {
      const status = await this.status();
      if (status.role === "Primary" || status.isSuspended) await this.#becomeSecondary(status);
      await this.#forbidTwoPrimaries();
    });
  }

  /** Never discards a primary's data, and never resumes I/O that a running guest is waiting for. */
  rejoin(isStale: boolean): Promise<void> {
    return this.#exclusively(async () => {
      let status = await this.status();
      if (status.isSuspended && !this.#hasLiveUser()) {
        await this.#becomeSecondary(status);
        status = await this.status();
      }
      if (status.connection !== "StandAlone") return;
      // `--discard-my-data` applies only to a split brain, and only to the next handshake.
      const discards = isStale && status.role === "Secondary";
      await this.#tool("drbdadm", ["connect", ...(discards ? ["--discard-my-data"] : [])]);
    });
  }

  /**
   * Demotes the replica. A killed process keeps the device open while its I/O is suspended. `resume-io` reports those
   * writes as complete although the peer lacks them, so it is used before the demotion only as a last resort: after two
   * failed attempts during which no live process could act on that report.
   */
  async #becomeSecondary({ isSuspended }: DrbdStatus): Promise<void> {
    let [mustResume, attemptsWithoutUser] = [isSuspended, 0];
    for (const deadline = performance.now() + settleMs; ; await sleep(pollMs)) {
      try {
        await this.#tool("drbdadm", ["secondary"]);
        break;
      } catch (error) {
        attemptsWithoutUser = mustResume && !this.#hasLiveUser() ? attemptsWithoutUser + 1 : 0;
        if (attemptsWithoutUser === 0 && performance.now() > deadline) throw error;
        if (attemptsWithoutUser < 2) continue;
        await this.#tool("drbdadm", ["resume-io"]);
        mustResume = false;
      }
    }
    if (mustResume) await this.#tool("drbdadm", ["resume-io"]);
  }

  #hasLiveUser(): boolean {
    return hasLiveUser([...this.resource.volumes.keys()].map((minor) => `/dev/drbd${minor}`));
  }

  /** DRBD may not refuse a second primary itself, because a migration may have left `allow-two-primaries` set. */
  async #awaitPeerDemotion(): Promise<void> {
    for (
      const deadline = performance.now() + settleMs;
      (await this.status()).peerRole === "Primary";
      await sleep(pollMs)
    )
      if (performance.now() > deadline) throw this.#error(`is still primary on ${this.resource.peers.join()}`);
  }

  async #forbidTwoPrimaries(): Promise<void> {
    if (this.resource.options.get("allow-two-primaries") === "yes") return;
    if ((await this.runningOptions()).get("allow-two-primaries")?.includes("yes"))
      await this.#tool("drbdadm", ["net-options", "--allow-two-primaries=no"]);
  }

  /**
   * Serializes operations per resource. A guest's disks may be volumes of one resource, and a reconnection must not
   * fall between a disconnection and the promotion.
   */
  #exclusively(work: () => Promise<void>): Promise<void> {
    const result = (queues.get(this.resource.name) ?? Promise.resolve()).then(work);
    queues.set(
      this.resource.name,
      result.catch(() => {}),
    );
    return result;
  }

  #tool(program: "drbdadm" | "drbdsetup", args: readonly string[], timeoutMs = 10_000): Promise<string> {
    return this.#run([program, ...args, this.resource.name], {
      env: drbdEnvironment,
      package: "drbd-utils",
      timeoutMs,
    });
  }

  #error(problem: string): AgentError {
    return new AgentError("OPERATION_FAILED", `DRBD resource ${this.resource.name} ${problem}`);
  }
}

function isUnfenced({ isSuspended, volumes }: DrbdStatus): boolean {
  return isSuspended || volumes.some(({ peerDisk }) => peerDisk === "DUnknown");
}

/** A live user could still act on a completed write. A killed process cannot, even while it waits in the kernel. */
export function hasLiveUser(devices: readonly string[]): boolean {
  const nodes = new Set(devices);
  if (devices.some((node) => entriesOf(`/sys/block/${basename(node)}/holders`).length > 0)) return true;
  if (readMounts().some(({ source }) => nodes.has(source))) return true;
  const hasOpen = (pid: string) =>
    entriesOf(`/proc/${pid}/fd`).some((fd) => nodes.has(attempt(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? ""));
  return readdirSync("/proc").some((pid) => /^\d+$/.test(pid) && hasOpen(pid) && !isKilled(pid));
}

function entriesOf(directory: string): readonly string[] {
  return attempt(() => readdirSync(directory)) ?? [];
}

function isKilled(pid: string): boolean {
  const status = readAttribute(`/proc/${pid}/status`);
  if (status === undefined) return true;
  const pending = [...status.matchAll(/^(?:SigPnd|ShdPnd):\s*(\w+)/gm)];
  return pending.some(([, mask]) => (BigInt(`0x${mask}`) & sigkillBit) !== 0n);
}
