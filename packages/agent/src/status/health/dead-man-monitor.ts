import { type HostEvent, type Now, profiles } from "@berth/claims";
import type { DeadManHeartbeat, DeadManLink, DeadManLiveness } from "@berth/dead-man/dead-man-link";
import { watchdogSetUpCommand } from "@berth/dead-man/watchdog/watchdog-reset-time";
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
    const { watchdog, expiredMs, frozen = [], undoneResumes } = sign.heartbeat;
    const surrendered = frozen.flatMap((each) => (each.surrendered ? each.guest : []));
    const stopped = expiredMs === undefined ? {} : { stoppedMs: expiredMs };
    return {
      kind: "dead-man-alive",
      watchdog: watchdog === "fed",
      ...stopped,
      frozen: frozen.map(({ guest }) => guest),
      ...(surrendered.length > 0 && { surrendered }),
      ...(undoneResumes !== undefined && { undoneResumes }),
    };
  }

  /** Lists the ways in which the dead-man's state weakens fencing. @param watchdogMs W of the timing profile */
  degraded(watchdogMs: number): readonly string[] {
    const heartbeat = this.#heartbeat;
    const reasons: string[] = [];
    if (this.#sign === "absent") reasons.push("the dead-man is not running: no guest is started or resumed");
    if (this.#sign === "silent") reasons.push("the dead-man is not responding: no guest is started or resumed");
    if (this.#sign === "other-clocks") reasons.push("the dead-man and the agent use different clocks");
    if (heartbeat === undefined) return reasons;
    reasons.push(...heartbeat.degraded);
    if (this.#sign === "alive" && !heartbeat.libvirtUp)
      reasons.push("the dead-man has no hypervisor connection: it can kill guests but not pause them");
    const { watchdog, watchdogTimeoutMs } = heartbeat;
    if (watchdog === "absent")
      reasons.push(
        "no watchdog device: a hypervisor process that cannot be killed keeps running after the lease expires",
      );
    if (watchdog === "failed") reasons.push("the watchdog device cannot be fed");
    if (watchdogTimeoutMs !== undefined && watchdogTimeoutMs > watchdogMs)
      reasons.push(
        `the watchdog device's timeout is ${watchdogTimeoutMs} ms, longer than the ${watchdogMs} ms that the fleet's profile allows: ${remedyFor(watchdogTimeoutMs, watchdogMs)}`,
      );
    return reasons;
  }
}

function remedyFor(resetMs: number, allowedMs: number): string {
  const { name, watchdogMs } = profiles["lan-watchdog"];
  const steps = [
    ...(resetMs > watchdogMs ? [`\`${watchdogSetUpCommand}\` on the host`] : []),
    ...(allowedMs < watchdogMs ? [`\`berth fleet profile ${name}\``] : []),
  ];
  return `run ${steps.join(", and then ")}`;
}

/** How long the protocol considers the dead-man alive after a heartbeat. The dead-man polls ten times a second. */
const silentMs = 2_000;
