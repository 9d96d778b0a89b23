import type { HostEvent, Now } from "@berth/claims";
import type { DeadManHeartbeat, DeadManLink, DeadManLiveness } from "@berth/dead-man/dead-man-link";
import type { HostClock } from "@berth/runtime/clock/host-clock";

export class DeadManMonitor {
  readonly #link: DeadManLink;
  #sign: DeadManLiveness["kind"] = "absent";
  #heartbeat: DeadManHeartbeat | undefined;
  #aliveAt: Now | undefined;

  constructor(link: DeadManLink) {
    this.#link = link;
  }

  get sign(): DeadManLiveness["kind"] {
    return this.#sign;
  }

  get heartbeat(): DeadManHeartbeat | undefined {
    return this.#heartbeat;
  }

  poll(clock: HostClock): Extract<HostEvent, { kind: "dead-man-alive" }> | undefined {
    // Read the clocks once, and after the file, so that a heartbeat never appears to come from the future.
    let at: Now | undefined;
    const once = () => {
      at ??= clock.now();
      return at;
    };
    const sign = this.#link.checkLiveness(once);
    const now = once();
    if (sign.kind !== "alive") {
      // The heartbeat does not change between two polls of the dead-man, so it counts as silent only after `silentMs`.
      const recent = this.#aliveAt !== undefined && now.bootMs - this.#aliveAt.bootMs < silentMs;
      if (sign.kind !== "silent" || !recent) this.#sign = sign.kind;
      return undefined;
    }
    this.#sign = "alive";
    this.#heartbeat = sign.heartbeat;
    this.#aliveAt = now;
    const { guard, isArmed = false, expiredMs, frozen = [], undoneResumes, unrecorded, holdback } = sign.heartbeat;
    const surrendered = frozen.flatMap((each) => (each.surrendered ? each.guest : []));
    const stopped = expiredMs === undefined ? {} : { stoppedMs: expiredMs };
    return {
      kind: "dead-man-alive",
      ...(guard !== undefined && { guard }),
      isArmed,
      ...stopped,
      frozen: frozen.map(({ guest }) => guest),
      ...(surrendered.length > 0 && { surrendered }),
      ...(unrecorded !== undefined && { unrecorded }),
      ...(undoneResumes !== undefined && { undoneResumes }),
      ...(holdback !== undefined && holdback.guests.length > 0 && { holdsWrites: true }),
    };
  }

  /** Lists the ways in which the dead-man's state weakens fencing. */
  degraded(): readonly string[] {
    const heartbeat = this.#heartbeat;
    const reasons: string[] = [];
    if (this.#sign === "absent") reasons.push("the dead-man is not running: no guest is started or resumed");
    if (this.#sign === "silent") reasons.push("the dead-man is not responding: no guest is started or resumed");
    if (this.#sign === "other-clocks") reasons.push("the dead-man and the agent use different clocks");
    if (heartbeat === undefined) return reasons;
    reasons.push(...heartbeat.degraded);
    if (this.#sign === "alive" && !heartbeat.libvirtUp)
      reasons.push("the dead-man has no hypervisor connection: it can kill guests but not pause them");
    if (heartbeat.watchdog === "absent" && heartbeat.guard === undefined)
      reasons.push("`watchdog: none`: its guests fail over although nothing stops them if the host hangs");
    return reasons;
  }
}

/** How long the protocol considers the dead-man alive after a heartbeat. The dead-man polls ten times a second. */
const silentMs = 2_000;
