import { availableParallelism, totalmem } from "node:os";
import { KeyCopyWatch } from "@berth/fleet/membership/key-copies";
import type { RecordStore } from "@berth/fleet/store/record-store";
import { policyProblem } from "@berth/host-policy/policy-in-force";
import { isManagedType, whyUnknown } from "@berth/model";
import { driftTag, type HostHealth } from "@berth/p2p/agent-notice";
import type { ReportKindWith } from "@berth/p2p/schemas/host-reports";
import { diskOwnerProblem } from "@berth/storage";
import { failedPromises, type PassReport } from "../../converge/pass-report.ts";
import type { Reconciler } from "../../converge/reconciler.ts";
import type { HostContext, Membership } from "../../core/host-context.ts";
import { release } from "../../core/release.ts";
import type { NoticeOf } from "../../core/service.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import type { DiskAccess } from "../../storage/disk-access.ts";
import type { AgentWatch } from "../health/agent-watch.ts";
import type { DeadManMonitor } from "../health/dead-man-monitor.ts";
import type { DiskSpaceMonitor } from "../health/disk-space-monitor.ts";
import type { GuestHealth } from "../health/guest-health.ts";
import type { HealthMonitor } from "../health/health-monitor.ts";
import { holdbackProblems } from "../health/holdback-problems.ts";
import { clonedHosts, lostNameProblem } from "../health/host-problems.ts";
import type { RollbackDetector } from "./rollback-detector.ts";

type PassSummary = ReturnType<typeof summarize>;

const summaries = new WeakMap<PassReport["promises"], PassSummary>();

export interface StatusSources
  extends Pick<HostContext, "clock" | "home" | "network" | "policy" | "domains" | "ownership"> {
  readonly store: Pick<RecordStore, "diskId" | "commit">;
  readonly membership: Membership;
  readonly hypervisors: Pick<HostHypervisors, "types" | "uris">;
  readonly reconciler: Pick<Reconciler, "lastReport">;
  readonly health: Pick<HealthMonitor, "degraded">;
  readonly deadMan: Pick<DeadManMonitor, "heartbeat">;
  readonly guestHealth: Pick<GuestHealth, "latest" | "refresh" | "startFailures">;
  readonly agentWatch: Pick<AgentWatch, "report">;
  readonly scsiFence: { readonly problems: readonly string[] };
  readonly diskAccess: Pick<DiskAccess, "warnings">;
  readonly diskSpace: Pick<DiskSpaceMonitor, "space">;
  readonly rollbacks: Pick<RollbackDetector, "problems">;
}

/** Limits on entries and text lengths, chosen so that every status fits into one notice. */
const limits = { hostProblems: 64, guests: 300, text: 1_000, changes: 200, changeText: 200 };

/** After this time a drain is no longer taken for a maintenance. */
const longDrainMs = 2 * 3_600_000;

const clip = (text: string) => text.slice(0, limits.text);

export class OwnStatus {
  /** Builds each report that is declared with `publish`. Nothing is sent while the result is undefined. */
  readonly reports: { readonly [Kind in ReportKindWith<"publish">]: () => NoticeOf<Kind> | undefined } = {
    "failed-promises": () => this.#failedPromises(),
    "unknown-guests": () => this.#unknownGuests(),
    "silent-guests": () => this.#sources.agentWatch.report(),
    drain: () => this.#drain(),
    holds: () => this.#holds(),
    watchdog: () => this.#watchdog(),
  };
  readonly #sources: StatusSources;
  readonly #keyCopies: KeyCopyWatch;
  #hadUnknownGuests = false;
  #drainedSinceMs: number | undefined;
  #hadLongDrain = false;

  constructor(sources: StatusSources) {
    this.#sources = sources;
    this.#keyCopies = new KeyCopyWatch(sources.home.stateDir);
  }

  /** Recomputes what is too expensive to compute for each notice. */
  refresh(): void {
    this.#sources.guestHealth.refresh();
  }

  facts(): NoticeOf<"facts"> {
    const { policy, domains, ownership, network, hypervisors, health } = this.#sources;
    const { config } = ownership.standing();
    const problem = policyProblem(policy.inForce);
    const facts = {
      release,
      policyDigest: policy.inForce.digest,
      ...(problem !== undefined && { policyProblem: clip(problem) }),
      configNumber: config.number,
      profile: config.profile.name,
      degraded: health.degraded.slice(0, limits.hostProblems).map(clip),
      cpus: availableParallelism(),
      memoryKib: Math.floor(totalmem() / 1024),
      hypervisors: hypervisors.types.map((type) => ({ type, reachable: domains.isReachable })),
      wallClockMs: Date.now(),
      hears: network.members().map(({ member, state, heardAgeMs }) => ({
        host: member.hostId,
        up: state === "up",
        ...(heardAgeMs !== undefined && { heardAgeMs }),
      })),
    };
    return { kind: "facts", facts };
  }

  #watchdog(): NoticeOf<"watchdog"> | undefined {
    const { heartbeat } = this.#sources.deadMan;
    if (heartbeat === undefined) return undefined;
    const { watchdog, guard, watchdogTimeoutMs: timeoutMs } = heartbeat;
    const state = guard === "unguarded" ? "failed" : watchdog;
    return { kind: "watchdog", state, ...(timeoutMs !== undefined && { timeoutMs }) };
  }

  problems(): NoticeOf<"troubles"> {
    const { home, policy, network, store, membership, guestHealth, diskSpace, rollbacks } = this.#sources;
    const runsQemu = home.hypervisor && this.#sources.hypervisors.uris.includes("qemu:///system");
    const byCode = {
      WRITES_HELD_BACK: holdbackProblems(this.#sources.deadMan.heartbeat?.holdback),
      STATE_DISK_LOW: [diskSpace.space?.problem],
      FLEET_KEY_ALONE: [this.#keyCopies.warning(membership.members)],
      HOST_RENAMED: home.hypervisor ? [lostNameProblem(home.self, policy.inForce)] : [],
      DISK_OWNER: runsQemu ? [diskOwnerProblem()] : [],
      HOST_CLONED: clonedHosts(network.liveness()).map(({ text }) => text),
      DISK_SET_BACK: rollbacks.problems,
      SCSI_FENCE: this.#sources.scsiFence.problems,
      DISK_ACCESS: [...this.#sources.diskAccess.warnings].map(([guest, text]) => `${guest}: ${text}`),
    };
    const problems = Object.entries(byCode)
      .flatMap(([code, texts]) => texts.flatMap((text) => (text === undefined ? [] : { code, text })))
      .slice(0, limits.hostProblems);
    return {
      kind: "troubles",
      ...guestHealth.latest,
      disk: { id: store.diskId, commit: store.commit },
      host: problems.map(({ text }) => clip(text)),
      hostCodes: problems.map(({ code }) => code),
      guests: [...guestHealth.startFailures].slice(0, limits.guests).map(([guest, why]) => ({ guest, why: clip(why) })),
      pending: this.#pendingChanges(),
      signs: this.#keyCopies.holdsKey(membership.members),
    };
  }

  #failedPromises(): NoticeOf<"failed-promises"> {
    const failed = summaryOf(this.#sources.reconciler.lastReport).failed.slice(0, limits.guests);
    const promises = failed.map(({ name, outcome, reason }) => ({
      name: name.slice(0, limits.changeText),
      outcome,
      reason: clip(reason),
    }));
    return { kind: "failed-promises", promises };
  }

  /** Returns undefined until a guest's state has been unknown. Managed guests are observed only by convergence runs. */
  #unknownGuests(): NoticeOf<"unknown-guests"> | undefined {
    const { domains, policy, reconciler } = this.#sources;
    const local = [...domains.byName.values()]
      .filter(({ name, state }) => state === "unknown" && policy.promises.has(name))
      .map((domain) => ({ guest: domain.name, why: whyUnknown(domain) }));
    const managed = summaryOf(reconciler.lastReport).unknownManaged;
    const guests = [...local, ...managed].slice(0, limits.guests).map(({ guest, why }) => ({ guest, why: clip(why) }));
    this.#hadUnknownGuests ||= guests.length > 0;
    return this.#hadUnknownGuests ? { kind: "unknown-guests", guests } : undefined;
  }

  /** Returns undefined until a drain has lasted long. The time begins again when the agent starts. */
  #drain(): NoticeOf<"drain"> | undefined {
    const { clock, ownership } = this.#sources;
    const nowMs = clock.now().bootMs;
    this.#drainedSinceMs = ownership.standing().drainTerms && (this.#drainedSinceMs ?? nowMs);
    const isLong = nowMs - (this.#drainedSinceMs ?? nowMs) >= longDrainMs;
    this.#hadLongDrain ||= isLong;
    return this.#hadLongDrain ? { kind: "drain", version: 1, isLong } : undefined;
  }

  /** Only acknowledges holds, which spread through the voters. Returns undefined if this host never knew one. */
  #holds(): NoticeOf<"holds"> | undefined {
    const { holds } = this.#sources.ownership.standing();
    if (holds === undefined) return undefined;
    return { kind: "holds", ...holds, orders: holds.orders.map(({ subject, serial }) => ({ subject, serial })) };
  }

  #pendingChanges(): NonNullable<HostHealth["pending"]> {
    const short = (text: string) => text.slice(0, limits.changeText);
    const { pending } = summaryOf(this.#sources.reconciler.lastReport);
    return pending
      .slice(0, limits.changes)
      .map(({ name, what, why, tag }) => ({ name, what: short(what), why: short(why), tag }));
  }
}

/** Cached per report, because status notices are built every second. */
function summaryOf(report: PassReport | undefined): PassSummary {
  if (report === undefined) return summarize(undefined);
  const summary = summaries.get(report.promises) ?? summarize(report);
  summaries.set(report.promises, summary);
  return summary;
}

function summarize(report: PassReport | undefined) {
  const promises = report?.promises ?? [];
  const guests = promises.filter(({ kind }) => kind === "guest");
  const drifted = guests.flatMap(({ name, drift = [] }) =>
    drift.map(({ what, remedy }) => ({ name, what, why: remedy, tag: driftTag })),
  );
  return {
    failed: failedPromises(report),
    pending: [...drifted, ...guests.flatMap(({ name, pending }) => pending.map((change) => ({ name, ...change })))],
    unknownManaged: promises.flatMap(({ name, type, failure }) =>
      failure?.code === "STATE_UNKNOWN" && isManagedType(type) ? [{ guest: name, why: failure.message }] : [],
    ),
  };
}
