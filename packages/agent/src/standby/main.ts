/** Entry point of the standby, which the dead-man starts with its own settings. Exit status 0 means "not needed". */
import { execFile } from "node:child_process";
import { existsSync, renameSync } from "node:fs";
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
import { hasEnded, standbyPath } from "../dead-man/agent-on-duty.ts";
import { deadManPaths, readExtendedFeed } from "../dead-man/file-link.ts";
import { killJobTools } from "../dead-man/job-tools.ts";
import type { DeadManSettings } from "../dead-man/run-dead-man.ts";
import { replaceTmpfsFile } from "../dead-man/tmpfs-file.ts";
import { guestsDown } from "./guest-watch.ts";
import { StandbyFiles, type StandbyPeer } from "./standby-files.ts";

const pollMs = 50;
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
let stoppedReadings = 0;
let needsThaw = true;

const standby = new Standby({
  now: () => ({ bootMs: kernelReadings.bootMs(), monoMs: kernelReadings.monoMs() }),
  wakeAt: (bootMs, now) => {
    clearTimeout(timer);
    // Boot time advances in ticks of 10 ms.
    timer = setTimeout(() => standby.wake(), bootMs - now.bootMs + 10);
  },
  publish: (lease) => {
    // A new agent's lease thread may write the same file, and must not share a draft with this process.
    const draft = standbyPath(settings.runDir, "lease");
    replaceTmpfsFile(draft, lease);
    renameSync(draft, paths.lease);
  },
  send: (to, request) => (to === self ? void setImmediate(sendToOwnVoter, to, request) : channel.send(to, request)),
  isAgentOnDuty,
  readCharter: () => files.read("charter"),
  readFeed: () => readExtendedFeed(paths),
  killTools: () => killJobTools(settings.runDir).length > 0,
  probe: (hosts) => channel.probe(hosts),
  log,
});

const channel = new LeaseChannel(
  { fleet, self, signer },
  {
    ignoresProbes: true,
    receive: (from, message) => standby.receive(from, message),
    onProbed: (host) => standby.onProbed(host),
    // The next poll tries again.
    onListenFailed: () => {},
  },
);

poll();
log({ level: "alarm", code: "STANDBY_STARTED", text: "the agent has ended: the standby extends leases in its place" });
setInterval(poll, pollMs);
for (;;) {
  await delay(standbyObservationMs);
  if (isAgentOnDuty()) continue;
  checkUnit();
  if (needsThaw) void thawGuests();
  standby.onObserved(await guestsDown(files, openDriver));
}

function isAgentOnDuty(): boolean {
  const agent = files.readAgent();
  return agent === undefined || !hasEnded(agent) || files.knownStoreUser() === undefined;
}

function poll(): void {
  if (files.knownStoreUser() === undefined) exit("the agent was stopped, or another program has used its store");
  if (isAgentOnDuty()) {
    channel.close();
    stoppedReadings = 0;
    needsThaw = true;
    if (performance.now() - actedMs > lingerMs) exit("the agent is back");
    return;
  }
  actedMs = performance.now();
  const { listen = [], peers } = files.read("channel") ?? {};
  if (peers !== undefined && peers !== knownPeers) void setPeers(peers);
  channel.listen(listen);
  standby.wake();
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

/** The agent may have died while a snapshot or a clone had frozen a guest's file systems. */
async function thawGuests(): Promise<void> {
  needsThaw = false;
  if (!settings.uri.startsWith("qemu") || !existsSync(settings.pidDirectory)) return;
  const thawing = import("@berth/drivers/libvirt/guest-file-systems").then(({ thawAll }) => thawAll(settings.uri));
  if (!(await thawing.catch(() => false))) needsThaw = true;
}

/** A `systemctl stop` between two crashes reaches no agent. One reading could fall into a `systemctl restart`. */
function checkUnit(): void {
  const unit = files.readAgent()?.unit;
  if (unit === undefined) return;
  execFile("systemctl", ["is-active", unit], { timeout: standbyObservationMs * 5 }, (_, state) => {
    stoppedReadings = /^(inactive|failed)$/m.test(state) ? stoppedReadings + 1 : 0;
    if (stoppedReadings < 2 || isAgentOnDuty()) return;
    files.remove("charter", "agent");
    exit(`${unit} was stopped`);
  });
}

function log({ level, code, text }: LogEvent): void {
  process.stderr.write(`${prefixOf(level)}${level} ${code} ${text}\n`);
}

function exit(why: string): never {
  log({ level: "info", code: "STANDBY_ENDS", text: `the standby stops: ${why}` });
  process.exit(0);
}
