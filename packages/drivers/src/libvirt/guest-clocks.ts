/**
 * Advances guests' clocks through the guest agent, because a clock stands still while its guest is paused.
 *
 * Since libvirt 6.0 a guest agent call holds only the domain's agent job, for which suspend and destroy do not wait.
 * But it occupies one of the daemon's 20 workers, indefinitely if the guest is paused again during the call.
 * Concurrency is therefore low, each guest gets its own connection, and a call is never abandoned: that would free its
 * slot here but not its worker.
 */
import { setTimeout as delay } from "node:timers/promises";
import { parseXml, type XmlElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection, Domain } from "node-libvirt";
import { agentChannel, agentCommand, isAgentSilent } from "./guest-agent.ts";
import { isLibvirtCode } from "./libvirt-failure.ts";
import { childAttribute, rootOf } from "./migration/running-disks.ts";

const concurrency = 4;
/** A smaller lag is left to the guest's time service, which is more precise than a clock step. */
const toleranceMs = 1_000;
const attempts = 4;
/** Delay between attempts. A guest that was just resumed may be too busy to respond. */
const retryMs = 2_000;
/** How long after a revert libvirt may take to notice the guest agent. */
const reconnectMs = 10_000;
const reconnectPollMs = 200;
const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };

interface Dependencies {
  readonly reads: Connection;
  readonly open: () => Promise<Connection>;
}

export class GuestClocks {
  readonly #deps: Dependencies;
  readonly #due = new Set<string>();
  readonly #running = new Set<string>();
  readonly #closed = new AbortController();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** A correction in progress is followed by another check, because a call that spans a pause sets an outdated time. */
  correct(name: string): void {
    this.#due.add(name);
    this.#next();
  }

  close(): void {
    this.#closed.abort();
  }

  #next(): void {
    for (const name of this.#due) {
      if (this.#running.size >= concurrency || this.#closed.signal.aborted) return;
      if (this.#running.has(name)) continue;
      this.#due.delete(name);
      this.#running.add(name);
      // Any failure leaves the clock to the guest's own time service.
      void this.#correct(name)
        .catch(() => {})
        .finally(() => {
          this.#running.delete(name);
          this.#next();
        });
    }
  }

  async #correct(name: string): Promise<void> {
    const { reads, open } = this.#deps;
    const domain = await reads.domains.lookupByName(name);
    if (!followsHostClock(await reads.domains.xml(domain))) return;
    await using connection = await open();
    const { signal } = this.#closed;
    for (let attempt = 0; attempt < attempts; attempt += 1) {
      try {
        if (!(await advance(connection, domain, signal))) return;
      } catch (error) {
        if (!isWorthRetrying(error)) throw error;
        await delay(retryMs, undefined, { signal, ref: false });
      }
    }
  }
}

/** Returns whether the clock was behind. The caller then checks again, because the call may have been slow. */
async function advance({ domains }: Connection, domain: Domain, signal: AbortSignal): Promise<boolean> {
  const requestedMs = Date.now();
  const { seconds, nanoseconds } = await domains.time(domain, { ...noDeadline, signal });
  if (seconds * 1e3 + nanoseconds / 1e6 > requestedMs - toleranceMs) return false;
  const nowMs = Date.now();
  const now = { seconds: Math.floor(nowMs / 1e3), nanoseconds: (nowMs % 1e3) * 1e6 };
  await domains.setTime(domain, now, { ...noDeadline, signal });
  return true;
}

function isWorthRetrying(error: unknown): boolean {
  return isAgentSilent(error) || isLibvirtCode(error, "VIR_ERR_AGENT_UNSYNCED", "VIR_ERR_OPERATION_TIMEOUT");
}

/** Requires a connected guest agent, and a definition that gives the guest no independent clock. */
function followsHostClock(xml: string): boolean {
  const parse = parseXml(xml);
  return parse.ok && !hasOwnClock(parse.root) && agentChannel(parse.root) === "connected";
}

function hasOwnClock(definition: XmlElement): boolean {
  return ["absolute", "variable"].includes(childAttribute(definition, "clock", "offset") ?? "");
}

/**
 * Sets the clock of a guest whose memory was restored, unless its definition gives it an independent one.
 * @param expectsAgent false if that memory has no running guest agent, which is then tried only once
 */
export async function setClock(libvirt: Connection, domain: Domain, expectsAgent = true): Promise<void> {
  const definition = rootOf(await libvirt.domains.xml(domain));
  if (hasOwnClock(definition)) return;
  if (agentChannel(definition) === "none") throw new AgentError("OPERATION_FAILED", "it has no guest agent");
  for (const endMs = performance.now() + reconnectMs; ; await delay(reconnectPollMs)) {
    try {
      await agentCommand(libvirt, domain, { execute: "guest-ping" });
      await agentCommand(libvirt, domain, { execute: "guest-set-time", arguments: { time: Date.now() * 1e6 } });
      return;
    } catch (error) {
      if (!expectsAgent || !isWorthRetrying(error) || performance.now() > endMs) throw error;
    }
  }
}
