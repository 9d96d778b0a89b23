/**
 * The recorder process. It runs separately and at high priority, so that neither the test nor the fleet delays its
 * timestamps, and it uses one clock for all hosts. Its inputs are the guests' serial ports and libvirt's events.
 */
import { mkdirSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { setPriority } from "node:os";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { type ConnectionKeeper, keepConnected } from "node-libvirt";
import type { RecorderAnswer, RecorderRequest } from "./recorder-messages.ts";
import type { LifecycleRecord, ProcessLife, RunRecord, Span } from "./run-record.ts";

/** A guest that is silent this long counts as not executing. Twelve ticks allow for a loaded machine. */
const gapMs = 250;

const spans: { -readonly [Key in keyof Span]: Span[Key] }[] = [];
const processes: { -readonly [Key in keyof ProcessLife]: ProcessLife[Key] }[] = [];
const events: LifecycleRecord[] = [];
const keepers = new Map<string, ConnectionKeeper>();
const lag = monitorEventLoopDelay({ resolution: 10 });
lag.enable();

const nowMs = () => Number(process.hrtime.bigint()) / 1e6;

function onGuest(host: string, guest: string, socket: Socket): void {
  const lifetime: (typeof processes)[number] = { host, guest, openMs: nowMs() };
  processes.push(lifetime);
  // Send the host number, with which a guest that has a disk tags its writes.
  socket.write(Uint8Array.of(Number(host.slice(1))));
  let span: (typeof spans)[number] | undefined;
  socket.on("data", (ticks) => {
    const atMs = nowMs();
    if (span === undefined || atMs - span.toMs > gapMs) {
      if (span !== undefined) span.open = false;
      span = { host, guest, fromMs: atMs, toMs: atMs, ticks: 0, open: true };
      spans.push(span);
    }
    span.toMs = atMs;
    span.ticks += ticks.length;
  });
  // A killed QEMU process's connection can end with an error.
  socket.on("error", () => socket.destroy());
  socket.on("close", () => {
    lifetime.closeMs = nowMs();
    if (span !== undefined) span.open = false;
  });
}

async function listen(folder: string, hosts: readonly string[], guests: readonly string[]): Promise<void> {
  for (const host of hosts) {
    mkdirSync(join(folder, host), { recursive: true });
    for (const guest of guests) {
      const server = createServer((socket) => onGuest(host, guest, socket));
      await new Promise<void>((resolve, reject) => {
        server.once("error", reject);
        server.listen({ path: join(folder, host, guest), writableAll: true }, resolve);
      });
    }
  }
}

async function unwatch(host: string): Promise<void> {
  const keeper = keepers.get(host);
  keepers.delete(host);
  await keeper?.close();
}

async function watch(host: string, uri: string): Promise<void> {
  await unwatch(host);
  const keepAlive = { intervalMs: 1_000, count: 3 };
  const keeper = keepConnected(uri, {
    delayMinimumMs: 50,
    delayMaximumMs: 200,
    keepAlive,
    onConnected: (connection) => {
      // Fails only if the daemon is exiting. The next connection subscribes again.
      connection.domains
        .onLifecycle(({ domain, event, detail }) => recordEvent(host, domain.name, event, detail))
        .catch(() => {});
    },
  });
  keepers.set(host, keeper);
  await keeper.connection({ deadlineMs: 10_000 });
}

function recordEvent(host: string, guest: string, event: string, detail: string): void {
  events.push({ host, guest, event, detail, atMs: nowMs() });
}

function recordSince(sinceMs: number): RunRecord {
  const now = nowMs();
  for (const span of spans) if (span.open && now - span.toMs > gapMs) span.open = false;
  return {
    nowMs: now,
    spans: spans.filter(({ open, toMs }) => open || toMs >= sinceMs),
    processes: processes.filter(({ closeMs }) => closeMs === undefined || closeMs >= sinceMs),
    events: events.filter(({ atMs }) => atMs >= sinceMs),
    lagMaxMs: lag.max / 1e6,
  };
}

async function handleRequest(request: RecorderRequest): Promise<{ record: RunRecord } | { done: true }> {
  switch (request.kind) {
    case "listen":
      await listen(request.folder, request.hosts, request.guests);
      return { done: true };
    case "watch":
      await watch(request.host, request.uri);
      return { done: true };
    case "unwatch":
      await unwatch(request.host);
      return { done: true };
    case "look":
      return { record: recordSince(request.sinceMs) };
  }
}

process.on("message", ({ id, request }: { id: number; request: RecorderRequest }) => {
  const send = (text: RecorderAnswer) => process.send?.(text);
  handleRequest(request).then(
    (result) => send({ id, ...result }),
    (error: unknown) => send({ id, problem: error instanceof Error ? error.message : String(error) }),
  );
});
// Exit with the test process, even if that is killed.
process.on("disconnect", () => process.exit(0));
try {
  setPriority(-15);
} catch {
  // Without the privilege, the recorder's lag may be larger. It is measured either way.
}
