import { appendFileSync } from "node:fs";
import { until } from "../../support/until.ts";
import type { Point } from "./gate.ts";
import { asksForRestart, type Round } from "./round.ts";
import { type SiteOptions, timeoutMs } from "./site.ts";

export interface Fault extends SiteOptions {
  /** @default at every point */
  appliesAt?(point: Point, command: string): boolean;
  /** The job must complete. */
  readonly isHarmless?: true;
  /** The commands are typed on another host than the guest's. */
  readonly isRemote?: true;
  readonly endsGuests?: true;
  /** Causes the fault, and repairs it. */
  strike(round: Round): Promise<void>;
}

async function endClient(round: Round, signal: NodeJS.Signals): Promise<void> {
  round.site.client().signal(signal);
  await round.eventually(({ exit }) => exit === undefined && `the command has survived ${signal}`);
}

function fill(file: string): void {
  try {
    for (;;) appendFileSync(file, Buffer.alloc(65_536));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
  }
}

/** Shows that the fault has had an effect. */
function requireNoCopy(round: Round): Promise<void> {
  return round.eventually(
    ({ point, job }) =>
      point.step === "clone" && point.moment === "before" && job?.state !== "undone" && "the clone was not undone",
  );
}

/** Runs the jobs while the guests' host is silent, which lasts at least until it has lost its lease. */
async function whileSilent(round: Round, silence: () => unknown, repair: () => unknown): Promise<void> {
  const { site } = round;
  const expiries = () => site.owner.deadManLog().split("DEADLINE_PASSED").length;
  const before = expiries();
  await silence();
  await until("h2 loses its lease", () => expiries() > before, timeoutMs, 200);
  await round.runUntilBlocked();
  await repair();
}

function partition(round: Round): Promise<void> {
  const { fleet } = round.site;
  return whileSilent(
    round,
    () => fleet.partition(["h2"], ["h1", "h3"]),
    () => fleet.heal(),
  );
}

export const faults = {
  storage: {
    isSmall: true,
    async strike(round) {
      const { site } = round;
      const { storage } = site.fleet;
      const filler = site.signer.libvirtd.outsidePath(`${storage}/base/filler`);
      await site.sh(`mount -o remount,size=$(($(df -k --output=used ${storage} | tail -1) + 4096))k ${storage}`);
      fill(filler);
      // Some jobs free space, which the others must not get.
      using refill = setInterval(() => fill(filler), 5);
      await round.runUntilBlocked();
      await requireNoCopy(round);
      clearInterval(refill);
      await site.sh(`mount -o remount,size=600M ${storage}`);
    },
  },
  host: {
    profile: "lan",
    isRemote: true,
    endsGuests: true,
    async strike(round) {
      const { site } = round;
      await site.owner.powerCut();
      // The jobs are still held, so a failover that waited for one would never happen.
      await round.eventually(async ({ guest, command, isMarked, struckAt, point }) => {
        const mayBeOff = command.stops && (point.moment === "racing" || struckAt?.moment !== "after");
        return (
          isMarked === true && !mayBeOff && (await site.locate(guest)).state !== "running" && "it has not failed over"
        );
      });
      await round.runUntilBlocked();
      await site.owner.powerOn();
      await site.startBerth(site.owner);
    },
  },
  agent: {
    isRemote: true,
    async strike(round) {
      await round.site.owner.daemon("agent").kill();
      round.release();
      await round.site.owner.start("agent");
    },
  },
  partition: { profile: "lan", isRemote: true, endsGuests: true, strike: partition },
  "pinned-partition": {
    profile: "lan",
    isRemote: true,
    isPinned: true,
    appliesAt: (_, command) => !command.includes("new"),
    strike: partition,
  },
  stall: {
    profile: "lan",
    isRemote: true,
    endsGuests: true,
    strike(round) {
      const agent = round.site.owner.daemon("agent");
      return whileSilent(
        round,
        () => agent.signal("SIGSTOP"),
        () => agent.signal("SIGCONT"),
      );
    },
  },
  // The standby keeps the lease, unless it gives that up for a guest that a job has paused or stopped.
  standby: {
    profile: "lan",
    isRemote: true,
    endsGuests: true,
    async strike(round) {
      await round.site.owner.daemon("agent").kill();
      round.release();
      await round.eventually(
        ({ command, job }) =>
          command.isStopped === true && job?.host === "h2" && job.state === "waiting" && "the job has not passed on",
      );
      await round.runUntilBlocked();
      await round.site.owner.start("agent");
    },
  },
  libvirtd: {
    async strike(round) {
      await round.site.owner.libvirtd.stopDaemon("SIGKILL");
      await round.runUntilBlocked();
      await round.site.owner.libvirtd.startDaemon();
    },
  },
  // libvirtd dies after QEMU has switched to the overlays, but before it has saved that. `libvirtd` rarely hits this.
  "lost-switch": {
    isRemote: true,
    appliesAt: ({ moment }, command) => command === "snapshot-create-external" && moment === "before",
    async strike(round) {
      const { owner } = round.site;
      await owner.libvirtd.run("sh", "-c", "mkdir /run/saved; cp /run/libvirt/qemu/*.xml /run/saved");
      for (const { trace, point } of round.trials) trace.runTo({ ...point, moment: "after" });
      await round.eventually(({ trace }) => !trace.isHeld && "the snapshot was not taken");
      await owner.daemon("agent").kill();
      await round.each(({ guest }) => owner.libvirtd.virsh("snapshot-delete", guest, "one", "--metadata"));
      await owner.libvirtd.stopDaemon("SIGKILL");
      await owner.libvirtd.run("sh", "-c", "cp /run/saved/* /run/libvirt/qemu");
      await owner.libvirtd.startDaemon();
      round.release();
      await owner.start("agent");
      await round.eventually((trial) => !asksForRestart(trial) && "the job has not noticed the lost switch");
    },
  },
  signer: {
    appliesAt: ({ step }) => ["policy", "retire", "forget"].includes(step),
    async strike(round) {
      const { signer } = round.site;
      await signer.daemon("agent").kill();
      await round.runUntilBlocked();
      await round.eventually(
        ({ point, job }) =>
          point.moment === "before" &&
          // A command that has changed nothing yet may be refused instead.
          !(point.index === 0 && job?.state === "undone") &&
          !(job?.state === "waiting" && /sign/.test(job.reason ?? "")) &&
          "the job does not say that it waits for a signer",
      );
      await signer.start("agent");
      await round.eventually(({ point, job }) => point.index > 0 && job?.state !== "done" && "the job must complete");
    },
  },
  "ctrl-c": {
    appliesAt: ({ moment }) => moment !== "racing",
    async strike(round) {
      round.site.client().signal("SIGINT");
      // A command notices the signal at its next poll.
      await round.site.fleet.pass(3_000);
      round.release();
      await requireNoCopy(round);
    },
  },
  hangup: {
    isHarmless: true,
    appliesAt: ({ index, moment }) => index === 0 && moment === "before",
    strike: (round) => endClient(round, "SIGHUP"),
  },
  client: {
    isHarmless: true,
    appliesAt: ({ moment }) => moment !== "racing",
    strike: (round) => endClient(round, "SIGKILL"),
  },
} as const satisfies Record<string, Fault>;

export type FaultName = keyof typeof faults;
