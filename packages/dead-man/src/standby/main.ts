/** Entry point of the standby, which the dead-man starts with its own settings. Exit status 0 means "not needed". */
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import type { Extension, HostId, LogEvent } from "@berth/claims";
import { Standby, standbyObservationMs } from "@berth/claims/standby";
import type { FenceDriver } from "@berth/drivers/fence-driver";
import { publicKeyOf } from "@berth/p2p/identity/ed25519";
import { readHostSigner } from "@berth/p2p/identity/host-signer";
import { endpointsOf } from "@berth/p2p/lease-channel/endpoints";
import { LeaseChannel } from "@berth/p2p/lease-channel/lease-channel";
import { kernelReadings } from "@berth/runtime/clock/kernel-clocks";
import { journalPrefix } from "@berth/runtime/process/journal-priority";
import { type AgentOnDuty, hasEnded } from "../agent-on-duty.ts";
import type { DeadManSettings } from "../dead-man/run-dead-man.ts";
import type { DeadManHeartbeat } from "../dead-man-link.ts";
import { deadManPaths, publishExtension, readExtendedFeed } from "../file-link.ts";
import { killJobTools } from "../job-tools.ts";
import { readTmpfsFile } from "../tmpfs-file.ts";
import { guestsDown } from "./guest-watch.ts";
import { StandbyFiles, type StandbyPeer } from "./standby-files.ts";
import { readUnitState } from "./unit-state.ts";

const pollMs = 50;
const unitRetryMs = 200;
/** An ordinary restart is over within this many observations. It must not thaw a guest that a backup has frozen. */
const restartRounds = 10;
/** The standby remains for this long beside a new agent, so that a crash loop does not start it again each time. */
const lingerMs = 10_000;

const settings = JSON.parse(process.argv[2] ?? "") as DeadManSettings;
const files = new StandbyFiles(settings);
const paths = deadManPaths(settings.runDir);
const prefixOf = journalPrefix();
process.stderr.on("error", () => {});
process.stdin.on("end", () => process.exit(0)).resume();

const { fleet, self } = files.read("channel") ?? exit("the agent has left no addresses");
const signer = readHostSigner(settings.stateDir) ?? exit("this host has no key");
let timer: NodeJS.Timeout | undefined;
let driver: Promise<FenceDriver> | undefined;
let knownPeers: readonly StandbyPeer[] | undefined;
let actedMs = performance.now();
/** The state of the unit, as last read after this agent had ended. */
let unit: { readonly of: AgentOnDuty; readonly isStopped: boolean } | undefined;
let isActing = false;
let hasLoggedStart = false;
let actingRounds = 0;
let needsThaw = true;

const standby = new Standby({
  now: () => ({ bootMs: kernelReadings.bootMs(), monoMs: kernelReadings.monoMs() }),
  wakeAt: (bootMs, now) => {
    clearTimeout(timer);
    // Boot time advances in ticks of 10 ms.
    timer = setTimeout(() => standby.wake(), bootMs - now.bootMs + 10);
  },
  publish: (lease) => publishExtension(settings.runDir, lease),
  send: (to, request) => (to === self ? void setImmediate(sendToOwnVoter, to, request) : channel.send(to, request)),
  isAgentOnDuty,
  readCharter: () => (isUnitStopped() ? undefined : files.read("charter")),
  readFeed: () => readExtendedFeed(paths),
  killTools: () => killJobTools(settings.runDir).length > 0,
  probe: (texts) => channel.probe(knownPeers?.map(({ host }) => host) ?? [], texts),
  log,
});

const channel = new LeaseChannel(
  { fleet, self, signer },
  {
    ignoresProbes: true,
    receive: (from, message) => standby.receive(from, message),
    onProbed: (host, text) => standby.onProbed(host, text),
    // The next poll tries again.
    onListenFailed: () => {},
  },
);

poll();
setInterval(poll, pollMs);
void watchUnit();
for (;;) {
  await delay(standbyObservationMs);
  actingRounds = isActing ? actingRounds + 1 : 0;
  if (!isActing) continue;
  if (needsThaw && (files.readAgent()?.wasStopped !== true || actingRounds > restartRounds)) void thawGuests();
  const down = await guestsDown(files, openDriver);
  const { unrecorded = [] } = (readTmpfsFile(paths.heartbeat) as DeadManHeartbeat | undefined) ?? {};
  standby.onObserved(down, unrecorded.length > 0);
}

function isAgentOnDuty(): boolean {
  const agent = files.readAgent();
  return agent === undefined || !hasEnded(agent) || files.knownStoreUser() === undefined;
}

function poll(): void {
  if (files.knownStoreUser() === undefined) exit("the agent was stopped, or another program has used its store");
  const hasAgent = isAgentOnDuty();
  isActing = !hasAgent && !isUnitStopped();
  if (!isActing) {
    channel.close();
    needsThaw = true;
    if (!hasAgent) endIfLeaseIsOver();
    else if (performance.now() - actedMs > lingerMs) exit("the agent is back");
    return;
  }
  logStart();
  actedMs = performance.now();
  const { listen = [], peers } = files.read("channel") ?? {};
  if (peers !== undefined && peers !== knownPeers) void setPeers(peers);
  channel.listen(listen);
  standby.wake();
}

/** Every restart of the unit starts a standby, so only a crash is an alarm. */
function logStart(): void {
  if (hasLoggedStart) return;
  hasLoggedStart = true;
  const level = files.readAgent()?.wasStopped === true ? "info" : "alarm";
  log({ level, code: "STANDBY_STARTED", text: "the agent has ended: the standby extends leases in its place" });
}

/** The voters' endpoints apply at once. Names of other hosts are resolved afterwards, because only probes need them. */
async function setPeers(listed: readonly StandbyPeer[]): Promise<void> {
  knownPeers = listed;
  const peers = listed.map((peer) => ({ ...peer, publicKey: publicKeyOf(Buffer.from(peer.key, "base64url")) }));
  channel.setPeers(peers);
  for (const peer of peers)
    if (peer.endpoints.length === 0) peer.endpoints = (await Promise.all(peer.addresses.map(endpointsOf))).flat();
}

function sendToOwnVoter(host: HostId, request: Extension): void {
  const reply = standby.receive(host, request);
  if (reply !== undefined) standby.receive(host, reply);
}

/** Loads the drivers only when they are needed, because the first extension must not wait for them. */
function openDriver(): Promise<FenceDriver> {
  const { uri, stateDir, pidDirectory, cgroupRoot } = settings;
  driver ??= import("@berth/drivers/driver-table").then(({ openFenceDriver }) =>
    openFenceDriver({ uri, stateDir, places: { pidDirectory, cgroupRoot } }),
  );
  return driver;
}

/** The agent may have died while a job had frozen a guest's file systems, or had exported its disks. */
async function thawGuests(): Promise<void> {
  needsThaw = false;
  if (!settings.uri.startsWith("qemu") || !existsSync(settings.pidDirectory)) return;
  const results = await Promise.allSettled([
    import("@berth/drivers/libvirt/guest-file-systems").then(({ thawAll }) => thawAll(settings.uri)),
    import("@berth/drivers/libvirt/guest-exports").then(({ endAllExports }) => endAllExports(settings.uri)),
  ]);
  if (!results.every((result) => result.status === "fulfilled" && result.value)) needsThaw = true;
}

/**
 * Follows the agent's unit, because a `systemctl stop` between two crashes reaches no agent, and a stopping agent
 * cannot tell whether it will be restarted.
 */
async function watchUnit(): Promise<never> {
  for (;;) {
    const agent = files.readAgent();
    const state = agent?.unit === undefined || !hasEnded(agent) ? "unknown" : await readUnitState(agent.unit);
    if (agent !== undefined && state !== "unknown") unit = { of: agent, isStopped: state === "stopped" };
    await delay(state === "unknown" ? unitRetryMs : standbyObservationMs);
  }
}

function isUnitStopped(): boolean {
  const agent = files.readAgent();
  const isCurrent = unit?.of.pid === agent?.pid && unit?.of.startTicks === agent?.startTicks;
  return unit !== undefined && isCurrent ? unit.isStopped : agent?.wasStopped === true;
}

/** Nothing is extended while the unit is stopped. A start that fails before the lease has expired is still covered. */
function endIfLeaseIsOver(): void {
  const deadline = readExtendedFeed(paths)?.deadline;
  if (performance.now() - actedMs < lingerMs || (deadline?.bootMs ?? 0) > kernelReadings.bootMs()) return;
  if (unit?.isStopped === true) exit("the unit of the agent was stopped");
}

function log({ level, code, text }: LogEvent): void {
  process.stderr.write(`${prefixOf(level)}${level} ${code} ${text}\n`);
}

function exit(why: string): never {
  log({ level: "info", code: "STANDBY_ENDS", text: `the standby stops: ${why}` });
  process.exit(0);
}
