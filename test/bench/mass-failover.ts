import { writeFileSync } from "node:fs";
import { loadavg } from "node:os";
import { Fleet } from "../support/fleet/fleet.ts";
import { agentOf } from "../support/fleet/moving-fleet.ts";
import { overlapMs, type RunRecord } from "../support/fleet/run-record.ts";
import { median } from "./fleet-figures.ts";
import { markdown } from "./markdown.ts";
import { configurePacemaker, installPacemaker } from "./pacemaker-guests.ts";
import { cpuSecondsOf } from "./usage.ts";

const target = { guests: 50, ratio: 0.6 };
const withinMs = 900_000;
/** Returns whether the target is met. The target applies only if `count` equals `target.guests`. */
export async function benchMassFailover(count: number, rounds: number): Promise<boolean> {
  installPacemaker();
  const load = loadavg()[0]?.toFixed(1);
  const guests = Array.from({ length: count }, (_, index) => `vm${index + 1}`);
  const [ours, theirs]: [number[][], number[][]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    ours.push((await withBerth(guests, (round + 0.5) / rounds)).startsMs);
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
export async function withBerth(guests: readonly string[], phase: number) {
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
  const survivors = fleet.hosts.slice(1);
  const before = cpuSecondsOf(survivors);
  const startsMs = await startsAfter(fleet, await fleet.host("h1").powerCut());
  return { startsMs, cpuSeconds: cpuSecondsOf(survivors) - before };
}

async function withPacemaker(guests: readonly string[]): Promise<number[]> {
  await using fleet = await Fleet.start({ guests: guests.map((name) => ({ name })), berth: false, hook: false });
  await configurePacemaker(fleet);
  const { run } = fleet.host("h2").libvirtd;
  // The guests start on h1, and stickiness keeps them there after the constraint is removed.
  const pin = '<rsc_location id="pin" rsc-pattern="^vm" node="h1" score="INFINITY"/>';
  await run("cibadmin", "--create", "--scope", "constraints", "--xml-text", pin);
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
