/** Records the guest lifecycle events of each node's libvirtd, timed by the clock that all containers share. */
import { type ChildProcess, spawn } from "node:child_process";
import type { Span } from "../../support/fleet/run-record.ts";

export interface LifecycleEvent {
  readonly host: string;
  readonly guest: string;
  /** libvirt's event name, such as Started, Suspended, Resumed or Stopped. */
  readonly event: string;
  readonly atMs: number;
}

const line = /^(\S+ \S+?)\+0000: event 'lifecycle' for domain '([^']+)': (\w+)/;

export class NodeRecorder {
  readonly events: LifecycleEvent[] = [];
  readonly #listeners = new Map<string, ChildProcess>();

  /** Starts listening on a node. `command` is the prefix that runs a command on that node. */
  listen(host: string, command: readonly [string, ...string[]], env: NodeJS.ProcessEnv): void {
    this.#listeners.get(host)?.kill("SIGKILL");
    const [file, ...args] = command;
    const virsh = ["virsh", "-q", "-c", "qemu:///system", "event", "--event", "lifecycle", "--loop", "--timestamp"];
    const child = spawn(file, [...args, ...virsh], { env, stdio: ["ignore", "pipe", "ignore"] });
    child.on("error", () => {});
    this.#listeners.set(host, child);
    let rest = "";
    child.stdout.setEncoding("utf8");
    child.stdout.on("data", (chunk: string) => {
      const lines = (rest + chunk).split("\n");
      rest = lines.pop() ?? "";
      for (const text of lines) this.#parseLine(host, text);
    });
  }

  #parseLine(host: string, text: string): void {
    const [, time, guest, event] = line.exec(text) ?? [];
    if (time === undefined || guest === undefined || event === undefined) return;
    this.events.push({ host, guest, event, atMs: Date.parse(`${time.replace(" ", "T")}Z`) });
  }

  /** Records that all guests stopped on a node that lost power, since the node cannot report that itself. */
  recordPowerCut(host: string, guests: readonly string[], atMs: number): void {
    for (const guest of guests) this.events.push({ host, guest, event: "Stopped", atMs });
  }

  close(): void {
    for (const child of this.#listeners.values()) child.kill("SIGKILL");
  }
}

/** libvirt emits Started and Suspended within this time for a guest that is started paused. */
const pausedWithinMs = 20;

const executionEvents = new Set(["Started", "Resumed", "Suspended", "PMSuspended", "Stopped", "Crashed"]);

/** A guest that is started paused emits Started and immediately Suspended, and does not count as having executed. */
export function spansOf(events: readonly LifecycleEvent[], nowMs: number): readonly Span[] {
  const keys = [...new Set(events.map(({ host, guest }) => JSON.stringify([host, guest])))];
  return keys.flatMap((key) => {
    const [host, guest] = JSON.parse(key) as [string, string];
    const own = events
      .filter((entry) => entry.host === host && entry.guest === guest && executionEvents.has(entry.event))
      .sort((a, b) => a.atMs - b.atMs);
    return own.flatMap((entry, index): Span[] => {
      const next = own[index + 1];
      const isPaused = next?.event === "Suspended" && next.atMs - entry.atMs <= pausedWithinMs;
      if (entry.event !== "Resumed" && !(entry.event === "Started" && !isPaused)) return [];
      return [{ host, guest, fromMs: entry.atMs, toMs: next?.atMs ?? nowMs, ticks: 0, open: next === undefined }];
    });
  });
}
