import { powerOffMs, type SeenWrites, withReading, writesPollMs } from "@berth/claims";
import type { XmlElement } from "@berth/domain-xml";
import type { DomainStep } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import {
  connectionsOf,
  destroyConnections,
  diskHost,
  openFiles,
  tcpConnections,
  unfinishedCopyProblem,
} from "@berth/storage";
import type { Connection, Domain, DomainState } from "node-libvirt";
import { refuseBackupDisks } from "./backup-disks.ts";
import type { DomainStops, ExpectedStop, StopOutcome } from "./domain-stops.ts";
import { guestProcess } from "./guest-process.ts";
import { isDaemonError, isLibvirtCode, isUnknownFlag } from "./libvirt-failure.ts";
import { changeLive, isLiveStep } from "./live-changes.ts";
import { rootOf, writtenFiles } from "./migration/running-disks.ts";
import { defineDomain } from "./older-libvirt.ts";
import { refreshPoolsOf } from "./pool-refresh.ts";
import { writeSeed } from "./seed-image.ts";
import { writtenBytes } from "./written-bytes.ts";

/** Timeout for destroying a guest. A frozen QEMU takes 10 s, and a slow host up to 80 s. */
const destroyDeadlineMs = 120_000;
/** Maximum delay between the exit of a guest's process and its lifecycle event. An idle machine needs milliseconds. */
const stopEventDelayMs = 2_000;
/** Timeout for starting a guest. Restoring a managed save image reads the guest's whole memory. */
const startDeadlineMs = 300_000;

/** Steps that succeed if the domain does not exist. A transient domain, for example, disappears when it stops. */
const succeedIfAbsent: ReadonlySet<DomainStep["kind"]> = new Set([
  "shutdown-domain",
  "destroy-domain",
  "undefine-domain",
  "remove-managed-save",
]);

/** A step that libvirt rejects because it has already taken effect succeeds, so it can be repeated after a crash. */
export class DomainExecutor {
  readonly #connection: Connection;
  readonly #stops: DomainStops;
  readonly #uri: string;

  constructor(deps: { readonly connection: Connection; readonly stops: DomainStops; readonly uri: string }) {
    this.#uri = deps.uri;
    this.#connection = deps.connection;
    this.#stops = deps.stops;
  }

  async perform(step: DomainStep, signal?: AbortSignal, mayBegin: () => void = () => {}): Promise<void> {
    const { domains } = this.#connection;
    if (step.kind === "define-domain") return this.#define(step);
    const domain = await this.#find(step.domain);
    if (domain === undefined) {
      if (succeedIfAbsent.has(step.kind)) return;
      throw new AgentError("NOT_FOUND", `Domain not found: no domain with matching name '${step.domain}'`);
    }
    if (isLiveStep(step)) return changeLive(this.#connection, domain, step);
    switch (step.kind) {
      case "start-domain":
        return this.#start(domain, step.paused, step.discardSave, mayBegin);
      case "resume-domain":
        return this.#transition(domain, ["paused"], "running", async () => {
          mayBegin();
          await domains.resume(domain);
        });
      case "wake-domain":
        return this.#transition(domain, ["pm-suspended"], "running", async () => {
          mayBegin();
          await domains.wake(domain);
        });
      case "suspend-domain":
        return this.#transition(domain, ["running", "blocked"], "paused", () => domains.suspend(domain));
      case "shutdown-domain":
        return this.#shutdown(domain, step, signal);
      case "destroy-domain":
        return this.#destroy(domain);
      case "undefine-domain":
        return this.#undefine(domain);
      case "remove-managed-save":
        return this.#removeManagedSave(domain);
      case "set-domain-autostart":
        return this.#setAutostart(domain, step.autostart);
    }
  }

  /** Defines `xml`, or the fallback `otherwise`. If libvirt rejects both, the first error is the informative one. */
  async #define({
    domain: name,
    xml,
    otherwise,
    replaces,
  }: Extract<DomainStep, { kind: "define-domain" }>): Promise<void> {
    const domain = replaces === undefined ? undefined : await this.#find(name);
    if (
      domain !== undefined &&
      (await this.#connection.domains.xml(domain, { inactive: true, secure: true })) !== replaces
    )
      throw new AgentError("CHANGE_WAITS", "its definition is being edited");
    try {
      await defineDomain(this.#connection, xml);
    } catch (error) {
      if (otherwise === undefined || !isDaemonError(error)) throw error;
      await defineDomain(this.#connection, otherwise).catch((other: unknown) => {
        throw isDaemonError(other) ? error : other;
      });
    }
  }

  async #start(domain: Domain, paused: boolean, discardSave: boolean, mayBegin: () => void): Promise<void> {
    const { domains } = this.#connection;
    const definition = rootOf(await domains.xml(domain, { inactive: true }));
    await refreshPoolsOf(this.#connection, definition);
    await Promise.all([this.#refuseUnfinishedCopy(definition), refuseBackupDisks(this.#connection, definition)]);
    await writeSeed(this.#uri, definition);
    if (discardSave) await this.#removeManagedSave(domain);
    await this.#transition(domain, ["shutoff", "crashed"], paused ? "paused" : "running", async () => {
      if (!paused) mayBegin();
      await this.#create(domain, paused);
    });
    // A managed save image records whether the guest was running or paused, and some drivers restore that state.
    const { state } = await domains.state(domain);
    if (!paused && state === "paused") await domains.resume(domain);
    if (paused && state === "running") await domains.suspend(domain);
  }

  /** Every start comes through this check: in a fleet or on a single host, with or without a state record. */
  async #refuseUnfinishedCopy(definition: XmlElement): Promise<void> {
    const files = await writtenFiles(this.#connection, definition);
    if (files.length === 0) return;
    const sources = files.map((place) => ({ type: "file", place, servers: [] }));
    const problem = await unfinishedCopyProblem(sources, diskHost());
    if (problem !== undefined) throw new AgentError("REFUSED", problem);
  }

  /** A driver that cannot start a domain paused leaves it running, and the caller suspends it. */
  async #create(domain: Domain, paused: boolean): Promise<void> {
    const { domains } = this.#connection;
    try {
      await domains.create(domain, { paused }, { deadlineMs: startDeadlineMs });
    } catch (error) {
      if (!paused || !isUnknownFlag(error)) throw error;
      await domains.create(domain, {}, { deadlineMs: startDeadlineMs });
    }
  }

  /**
   * Runs `action`, which takes the domain from one of the states `from` to `wanted`. Drivers use different error codes,
   * so after an error the domain's state decides: `wanted` is success, a state outside `from` is OPERATION_INVALID, and
   * otherwise libvirt's error propagates.
   */
  async #transition(
    domain: Domain,
    from: readonly DomainState[],
    wanted: DomainState,
    action: () => Promise<unknown>,
  ): Promise<void> {
    try {
      await action();
    } catch (error) {
      if (!isDaemonError(error)) throw error;
      const state = await this.#stateOf(domain);
      if (state === wanted) return;
      if (state === undefined || from.includes(state)) throw error;
      throw new AgentError("OPERATION_INVALID", error.message, { cause: error });
    }
  }

  /** Checks for a transient domain first, because the test driver would accept the call and ignore it. */
  async #setAutostart(domain: Domain, autostart: boolean): Promise<void> {
    const { domains } = this.#connection;
    if (!(await domains.isPersistent(domain))) {
      throw new AgentError("OPERATION_INVALID", `cannot set autostart for transient domain '${domain.name}'`);
    }
    await domains.setAutostart(domain, autostart);
  }

  async #shutdown(
    domain: Domain,
    { timeoutMs, askOnly, awaitsWrites }: Extract<DomainStep, { kind: "shutdown-domain" }>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const notYet = () => new AgentError("ABORTED", `'${domain.name}' has not shut down yet`);
    const stop = this.#stops.expect(domain.uuid);
    try {
      if (!(await this.#isActive(domain))) return;
      const isRequested = await this.#requestShutdown(domain);
      if (!isRequested && askOnly === true) throw notYet();
      if (!isRequested) return await this.#destroy(domain);
      // The stop event may have preceded the listener, and some drivers send none.
      if (!(await this.#isActive(domain))) return;
      const outcome = await (awaitsWrites ? this.#whileWriting(domain, stop, signal) : stop.within(timeoutMs, signal));
      if (outcome === "aborted") throw new AgentError("ABORTED", `gave up waiting for '${domain.name}' to shut down`);
      if (outcome === "lost") throw new AgentError("HYPERVISOR_LOST", "the connection to libvirt was lost");
      if (outcome === "timeout" && askOnly === true) throw notYet();
      if (outcome === "timeout") await this.#destroy(domain);
    } finally {
      stop.cancel();
    }
  }

  async #whileWriting({ name }: Domain, stop: ExpectedStop, signal: AbortSignal | undefined): Promise<StopOutcome> {
    const askedMs = performance.now();
    let writes: SeenWrites | undefined;
    for (;;) {
      const leftMs = powerOffMs(askedMs, writes) - performance.now();
      const outcome = await stop.within(Math.max(0, Math.min(leftMs, writesPollMs)), signal);
      if (outcome !== "timeout" || leftMs <= 0) return outcome;
      const bytes = await writtenBytes(this.#uri, name);
      if (bytes !== undefined) writes = withReading(writes, bytes, performance.now());
    }
  }

  /** Requests a shutdown. Returns false if the guest is paused or has no way to receive the request. */
  async #requestShutdown(domain: Domain): Promise<boolean> {
    try {
      await this.#connection.domains.shutdown(domain);
      return true;
    } catch (error) {
      const cannot = ["VIR_ERR_OPERATION_INVALID", "VIR_ERR_OPERATION_UNSUPPORTED", "VIR_ERR_NO_SUPPORT"];
      const isUnable = isLibvirtCode(error, ...cannot);
      // The guest stopped by itself just before the request; the caller checks for that.
      if (isDaemonError(error) && (await this.#isGone(domain, isUnable ? 0 : stopEventDelayMs))) return true;
      if (isUnable) return false;
      throw error;
    }
  }

  /** libvirt loses the monitor of an exiting guest shortly before it reports the guest as off. */
  async #isGone(domain: Domain, withinMs: number): Promise<boolean> {
    const stop = this.#stops.expect(domain.uuid);
    try {
      return !(await this.#isActive(domain)) || (withinMs > 0 && (await stop.within(withinMs)) === "stopped");
    } finally {
      stop.cancel();
    }
  }

  /** Also destroys the storage connections, whose stuck writes could be sent after another host starts the guest. */
  async #destroy(domain: Domain): Promise<void> {
    const process = guestProcess({ guest: domain.name, uuid: domain.uuid });
    const connections = process === undefined ? [] : connectionsOf(openFiles(process.pid), tcpConnections());
    await this.#destroyDomain(domain);
    await destroyConnections(connections);
  }

  async #destroyDomain(domain: Domain): Promise<void> {
    try {
      await this.#connection.domains.destroy(domain, {}, { deadlineMs: destroyDeadlineMs });
    } catch (error) {
      // The error is harmless if the domain is inactive: it was already off, or was transient and stopped by itself.
      if (!isDaemonError(error) || (await this.#isActive(domain))) throw error;
    }
  }

  async #removeManagedSave(domain: Domain): Promise<void> {
    const { domains } = this.#connection;
    if (await domains.hasManagedSave(domain)) await domains.removeManagedSave(domain);
  }

  /**
   * Undefines the domain but keeps its UEFI variables and TPM state, without which its disks may be useless. A guest
   * that is recreated with the same name and UUID finds them. Drivers reject unknown flags, so the flags are dropped
   * group by group.
   */
  async #undefine(domain: Domain): Promise<void> {
    const { domains } = this.#connection;
    // A transient domain has no definition; it disappears when it stops.
    if (!(await domains.isPersistent(domain))) return;
    const attempts = [
      { managedSave: true, snapshotsMetadata: true, checkpointsMetadata: true, keepNvram: true, keepTpm: true },
      { managedSave: true, snapshotsMetadata: true, checkpointsMetadata: true, keepNvram: true },
      { managedSave: true, snapshotsMetadata: true },
      { managedSave: true },
    ];
    for (const flags of attempts) {
      try {
        return await domains.undefine(domain, flags);
      } catch (error) {
        if (!isUnknownFlag(error) && !isLibvirtCode(error, "VIR_ERR_NO_SUPPORT")) throw error;
      }
    }
    await domains.undefine(domain);
  }

  async #find(name: string): Promise<Domain | undefined> {
    try {
      return await this.#connection.domains.lookupByName(name);
    } catch (error) {
      if (isLibvirtCode(error, "VIR_ERR_NO_DOMAIN")) return undefined;
      throw error;
    }
  }

  async #isActive(domain: Domain): Promise<boolean> {
    try {
      return await this.#connection.domains.isActive(domain);
    } catch (error) {
      if (isLibvirtCode(error, "VIR_ERR_NO_DOMAIN")) return false;
      throw error;
    }
  }

  async #stateOf(domain: Domain): Promise<DomainState | undefined> {
    try {
      return (await this.#connection.domains.state(domain)).state;
    } catch (error) {
      if (isLibvirtCode(error, "VIR_ERR_NO_DOMAIN")) return undefined;
      throw error;
    }
  }
}
