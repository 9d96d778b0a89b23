/**
 * Entry point of the lease thread. Once started, the thread touches no file system except the run directory, and shares
 * neither a heap nor libuv's thread pool with the rest of the agent. `lease-thread.system.test.ts` traces it. The only
 * exception is the log line of a stuck agent.
 */
import { write } from "node:fs";
import { parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";
import type { ExtenderCommand, Extension, HostId } from "@berth/claims";
import { LeaseExtender } from "@berth/claims/lease-keeper";
import { publishExtension } from "@berth/dead-man/file-link";
import { LeaseChannel } from "@berth/p2p/lease-channel/lease-channel";
import { kernelReadings } from "@berth/runtime/clock/kernel-clocks";
import type { ChannelEvent, ChannelSettings, ThreadData } from "./thread-messages.ts";

const { identity, runDir, endsStuckAgent, port } = workerData as ThreadData;
const notify = (event: ChannelEvent) => parentPort?.postMessage(event);
/** A standby closes the port only once it has noticed this agent, so the first attempts to bind it may fail. */
const rebind = { everyMs: 50, left: 60 };
let commands: ExtenderCommand[] = [];
let timer: NodeJS.Timeout | undefined;

const extender = new LeaseExtender({
  now: () => ({ bootMs: kernelReadings.bootMs(), monoMs: kernelReadings.monoMs() }),
  wakeAt: (bootMs, now) => {
    clearTimeout(timer);
    // Boot time advances in ticks of 10 ms.
    timer = setTimeout(() => extender.wake(), bootMs - now.bootMs + 10);
  },
  takeCommands: () => {
    for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port)) commands.push(next.message);
    const taken = commands;
    commands = [];
    return taken;
  },
  report: (report) => port.postMessage(report),
  endAgent: () => void (endsStuckAgent && endStuckAgent()),
  publish: (lease) => publishExtension(runDir, lease),
  send: (to, request) =>
    to === identity.self ? void setImmediate(sendToOwnVoter, to, request) : channel.send(to, request),
});

const channel = new LeaseChannel(identity, {
  receive: (from, message) => extender.receive(from, message),
  respond: (from, text) => extender.respond(from, text),
  onProbed: (host) => notify({ kind: "probed", host }),
  onListenFailed: (endpoint, code) => {
    if (code === "EADDRINUSE" && rebind.left-- > 0) setTimeout(() => channel.listen([endpoint]), rebind.everyMs);
    else notify({ kind: "listen-failed", endpoint, code });
  },
});

function sendToOwnVoter(self: HostId, request: Extension): void {
  const reply = extender.receive(self, request);
  if (reply !== undefined) extender.receive(self, reply);
}

port.on("message", (command: ExtenderCommand) => {
  commands.push(command);
  extender.wake();
});

parentPort?.on("message", ({ peers, listen, probe }: ChannelSettings) => {
  if (peers !== undefined) channel.setPeers(peers);
  channel.listen(listen);
  channel.probe(probe);
});

notify({ kind: "started" });

function endStuckAgent(): void {
  // A stuck main thread would run no handler for another signal.
  const kill = () => process.kill(process.pid, "SIGKILL");
  const msg = "this agent exits, because its main thread or its state disk has made no progress for a minute";
  const line = { level: "error", time: new Date(), pid: process.pid, code: "AGENT_STUCK", msg };
  write(2, `${JSON.stringify(line)}\n`, kill);
  // The log and the thread pool may be stuck too.
  setTimeout(kill, 20);
}
