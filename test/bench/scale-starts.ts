/** Compares the start of many QEMU guests with libvirt alone, which defines and starts the same guests. */
import { connect } from "node-libvirt";
import { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import { tinyGuestXml } from "../support/tiny-guest.ts";
import type { CaseInit, CaseResult } from "./case-types.ts";
import { median } from "./fleet-figures.ts";
import { withBerth } from "./mass-failover.ts";
import { bySize } from "./size.ts";
import { cpuSecondsOf } from "./usage.ts";

const namesOf = (count: number) => Array.from({ length: count }, (_, index) => `vm${index + 1}`);

export async function* slowStartsCase({ size }: CaseInit): AsyncGenerator<CaseResult> {
  const names = namesOf(bySize(size, 4, 24, 24));
  const prepare = ([first]: readonly FleetHost[]) => {
    first?.setClass("web", true);
    first?.setSiteHook("sleep 3");
  };
  const promise = async () => {
    await using fleet = await Fleet.start({ profile: "lan", guests: [], later: names, prepare });
    await fleet.calm([]);
    await probeQemu(fleet.host("h1"));
    const beganMs = nowMs();
    fleet.setPolicy(names.map((name) => ({ name, host: "web" })));
    return (await lastStartMs(fleet)) - beganMs;
  };
  const [ours, theirs]: [number[], number[]] = [[], []];
  const what = `start of ${names.length} guests with a hook of 3 s`;
  for (let round = 0; round < bySize(size, 1, 1, 3); round += 1) {
    ours.push(await promise());
    theirs.push((await withLibvirt(names, { hosts: 1, connections: 12, prepare })).ms);
    yield {
      figures: [
        { group: "scale", program: what, ms: ours },
        { group: "scale", program: `${what}, libvirt alone with 12 connections`, ms: theirs },
      ],
      targets: [{ what, limit: 1.5, seen: median(ours) / median(theirs), unit: "x libvirt" }],
    };
  }
}

export async function* failoverCpuCase({ size }: CaseInit): AsyncGenerator<CaseResult> {
  const names = namesOf(bySize(size, 4, 50, 50));
  const [ours, theirs]: [number[], number[]] = [[], []];
  const what = `failover of ${names.length} QEMU guests: CPU time`;
  for (let round = 0; round < bySize(size, 1, 1, 3); round += 1) {
    ours.push((await withBerth(names, 0.5)).cpuSeconds);
    theirs.push((await withLibvirt(names, { hosts: 2, connections: 3, prepare: () => {} })).cpuSeconds);
    yield {
      notes: [`${what}: ${median(ours).toFixed(1)} s, and ${median(theirs).toFixed(1)} s with libvirt alone.`],
      targets: [{ what, limit: 1.35, seen: median(ours) / median(theirs), unit: "x libvirt" }],
    };
  }
}

async function withLibvirt(
  names: readonly string[],
  { connections, ...init }: { hosts: number; connections: number; prepare: (hosts: readonly FleetHost[]) => void },
) {
  await using fleet = await Fleet.start({
    ...init,
    guests: names.map((name) => ({ name })),
    berth: false,
    hook: false,
  });
  await Promise.all(fleet.hosts.map(probeQemu));
  const [queue, before, beganMs] = [names.values(), cpuSecondsOf(fleet.hosts), nowMs()];
  const startOn = async ({ libvirtd }: FleetHost) => {
    await using connection = await connect(libvirtd.qemuUri(), { deadlineMs: 300_000 });
    for (const name of queue) await connection.domains.create(await connection.domains.define(fleet.xmlOf(name)));
  };
  await Promise.all(fleet.hosts.flatMap((host) => Array.from({ length: connections }, () => startOn(host))));
  return { ms: (await lastStartMs(fleet)) - beganMs, cpuSeconds: cpuSecondsOf(fleet.hosts) - before };
}

/** libvirt examines QEMU at the first definition after its installation, which is no part of a start. */
async function probeQemu({ libvirtd }: FleetHost): Promise<void> {
  await using connection = await connect(libvirtd.qemuUri());
  await connection.domains.undefine(await connection.domains.define(tinyGuestXml({ name: "probe" })));
}

async function lastStartMs(fleet: Fleet): Promise<number> {
  const { spans } = await fleet.until(
    "every guest executes",
    (record) => new Set(record.spans.map(({ guest }) => guest)).size === fleet.guests.length,
    { withinMs: 600_000, everyMs: 500 },
  );
  const byGuest = [...Map.groupBy(spans, ({ guest }) => guest).values()];
  return Math.max(...byGuest.map((own) => Math.min(...own.map(({ fromMs }) => fromMs))));
}
