/**
 * `npm run bench -- --case mass-failover [--guests 50] [--rounds 3]` cuts the power of a host with many QEMU guests and
 * measures the time until the last guest executes elsewhere. It compares Berth with Pacemaker's VirtualDomain agent,
 * using the same guests and the same kind of hosts. Each round uses new hosts.
 */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { loadavg } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { agentOf } from "../support/fleet/moving-fleet.ts";
import { overlapMs, type RunRecord } from "../support/fleet/run-record.ts";
import { median } from "./fleet-figures.ts";
import { clusterDaemons, corosyncConf, debianTokenMs, fenceResource, pacemakerPackages } from "./fleet-pacemaker.ts";
import { install } from "./fleet-peers.ts";
import { markdown } from "./markdown.ts";

const target = { guests: 50, ratio: 0.6 };
const withinMs = 900_000;
const setUp = fileURLToPath(new URL("./fleet-cluster-set-up.sh", import.meta.url));
const agentPackages = {
  "resource-agents": "/usr/lib/ocf/resource.d/heartbeat/VirtualDomain",
  "libxml2-utils": "/usr/bin/xmllint",
};

/** Returns whether the target is met. The target applies only if `count` equals `target.guests`. */
export async function benchMassFailover(count: number, rounds: number): Promise<boolean> {
  install({ packages: { ...pacemakerPackages, ...agentPackages } });
  const load = loadavg()[0]?.toFixed(1);
  const guests = Array.from({ length: count }, (_, index) => `vm${index + 1}`);
  const [ours, theirs]: [number[][], number[][]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    ours.push(await withBerth(guests, (round + 0.5) / rounds));
    process.stderr.write(`round ${round + 1}, Berth: ${seconds(Math.max(...(ours[round] ?? [])))} s\n`);
    theirs.push(await withPacemaker(guests));
    process.stderr.write(`round ${round + 1}, Pacemaker: ${seconds(Math.max(...(theirs[round] ?? [])))} s\n`);
  }
  const medians = (pick: (...ms: number[]) => number) =>
    [ours, theirs].map((all) => median(all.map((starts) => pick(...starts)))) as [number, number];
  const cells = ([one, other]: [number, number]) => [seconds(one), seconds(other), (one / other).toFixed(2)];
  const last = medians(Math.max);
  const [isMet, isJudged] = [last[0] / last[1] <= target.ratio, count === target.guests];
  const verdict = `at most ${target.ratio}: ${isMet ? "met" : "missed"}${isJudged ? "" : " (not judged)"}`;
  const rows = [
    ["the first guest runs", ...cells(medians(Math.min)), ""],
    [`the last of ${count} runs`, ...cells(last), verdict],
  ];
  process.stdout.write(markdown(["from the power cut until", "Berth, s", "Pacemaker, s", "ratio", "target"], rows));
  process.stdout.write(
    `Medians of ${rounds} power cuts each, in turns; load before ${load}. Berth has profile lan. Pacemaker has Debian's settings, which include STONITH; its fence device answers at once.\n`,
  );
  return isMet || !isJudged;
}

function seconds(ms: number): string {
  return (ms / 1000).toFixed(1);
}

/** @param phase where in the lease's renewal period the power is cut, from 0 to 1 */
async function withBerth(guests: readonly string[], phase: number): Promise<number[]> {
  await using fleet = await Fleet.start({
    profile: "lan",
    guests: guests.map((name) => ({ name, host: "web" })),
    prepare: ([first]) => first?.setClass("web", true),
  });
  await fleet.calm(guests, withinMs);
  for (const host of fleet.hosts) host.setClass("web", true);
  await Promise.all(fleet.hosts.map((host) => agentOf(host).reload()));
  await fleet.settled(guests, { withinMs, on: ["h1"], steadyMs: 3_000 });
  await fleet.calm(guests, withinMs);
  const { renewMs } = fleet.profile;
  await fleet.pass(((1 + phase) * renewMs - (Date.now() % renewMs)) % renewMs);
  return await startsAfter(fleet, await fleet.host("h1").powerCut());
}

async function withPacemaker(guests: readonly string[]): Promise<number[]> {
  await using fleet = await Fleet.start({ guests: guests.map((name) => ({ name })), berth: false, hook: false });
  await Promise.all(fleet.hosts.map((host) => startCluster(fleet, host)));
  const { run } = fleet.host("h2").libvirtd;
  const waitForOutput = (text: string, ...command: [string, ...string[]]) =>
    fleet.until(
      `${command[0]} prints "${text}"`,
      async () => (await run(...command).catch(() => undefined))?.stdout.includes(text) === true,
      { withinMs: 120_000, everyMs: 500 },
    );
  await waitForOutput("Online: [ h1 h2 h3 ]", "crm_mon", "-1");
  const create = (scope: string, xml: string) => run("cibadmin", "--create", "--scope", scope, "--xml-text", xml);
  // The guests start on h1, and stickiness keeps them there after the constraint is removed.
  await run("crm_attribute", "--type", "rsc_defaults", "--name", "resource-stickiness", "--update", "1000");
  await run("crm_attribute", "--name", "stop-all-resources", "--update", "true");
  await create("resources", fenceResource(fleet.hosts.map(({ name }) => name)));
  for (const guest of guests) await create("resources", domainResource(fleet, guest));
  const pin = '<rsc_location id="pin" rsc-pattern="^vm" node="h1" score="INFINITY"/>';
  await create("constraints", pin);
  await run("crm_attribute", "--name", "stop-all-resources", "--delete");
  await fleet.settled(guests, { withinMs, on: ["h1"] });
  await run("crm_resource", "--wait");
  await run("cibadmin", "--delete", "--scope", "constraints", "--xml-text", pin);
  await run("crm_resource", "--wait");
  await fleet.settled(guests, { withinMs, on: ["h1"], steadyMs: 3_000 });
  const cutMs = await fleet.host("h1").powerCut();
  for (const name of ["h2", "h3"]) writeFileSync(fleet.host(name).libvirtd.outsidePath("/run/bench/fence-done"), "");
  return await startsAfter(fleet, cutMs);
}

async function startCluster(fleet: Fleet, { libvirtd }: FleetHost): Promise<void> {
  await libvirtd.run("bash", setUp);
  writeFileSync(libvirtd.outsidePath("/etc/corosync/corosync.conf"), corosyncConf(debianTokenMs, fleet.hosts));
  for (const daemon of clusterDaemons) {
    const [file, ...args] = libvirtd.inside(...daemon);
    spawn(file, args, { stdio: "ignore" });
  }
}

function domainResource(fleet: Fleet, guest: string): string {
  const file = join(fleet.folder, `${guest}.xml`);
  // The resource agent parses the XML line by line.
  writeFileSync(file, `${fleet.xmlOf(guest).replaceAll("><", ">\n<")}\n`);
  return `<primitive id="${guest}" class="ocf" provider="heartbeat" type="VirtualDomain">
    <instance_attributes id="${guest}-a"><nvpair id="${guest}-config" name="config" value="${file}"/></instance_attributes>
    <operations>
      <op id="${guest}-start" name="start" interval="0" timeout="90s"/>
      <op id="${guest}-stop" name="stop" interval="0" timeout="90s"/>
      <op id="${guest}-monitor" name="monitor" interval="10s" timeout="30s"/>
    </operations></primitive>`;
}

/** @returns for each guest, the milliseconds from the cut of h1 to its first tick on another host */
async function startsAfter(fleet: Fleet, cutMs: number): Promise<number[]> {
  const starts = ({ spans }: RunRecord) =>
    fleet.guests.map(
      (name) =>
        Math.min(...spans.filter(({ guest, host }) => guest === name && host !== "h1").map(({ fromMs }) => fromMs)) -
        cutMs,
    );
  const haveStarted = (record: RunRecord) => starts(record).every(Number.isFinite);
  const record = await fleet.until("every guest executes elsewhere", haveStarted, { withinMs, everyMs: 500 });
  if (overlapMs(record.spans) > 0) throw new Error("a guest executed on two hosts");
  if (starts(record).some((ms) => ms < 0)) throw new Error("a guest had left h1 before the power cut");
  return starts(record);
}
