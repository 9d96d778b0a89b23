/** Compares what Berth and Pacemaker cost three hosts whose QEMU guests all run. */
import { Fleet } from "../support/fleet/fleet.ts";
import type { CaseInit, CaseResult } from "./case-types.ts";
import { median } from "./fleet-figures.ts";
import { configurePacemaker, installPacemaker } from "./pacemaker-guests.ts";
import { sum } from "./plateau.ts";
import { bySize } from "./size.ts";
import { memoryMib, processesIn } from "./usage.ts";

export async function* idleComparisonCase({ size }: CaseInit): AsyncGenerator<CaseResult> {
  installPacemaker();
  const guests = Array.from({ length: bySize(size, 3, 50, 50) }, (_, index) => ({ name: `vm${index + 1}` }));
  const measure = async (berth: boolean) => {
    await using fleet = await Fleet.start({ profile: "lan", guests, berth, hook: berth });
    if (!berth) {
      await configurePacemaker(fleet);
      await fleet.host("h2").libvirtd.run("crm_attribute", "--name", "stop-all-resources", "--delete");
    }
    await fleet.settled(fleet.guests, { withinMs: 600_000 });
    // An agent returns the memory that the starts took after 15 idle seconds.
    await fleet.pass(berth && size !== "tiny" ? 30_000 : 5_000);
    return await costOf(fleet, berth ? /^(node|MainThread|berth)/ : /^(corosync|pacemaker)/, bySize(size, 1, 30, 60));
  };
  const [ours, theirs] = [await measure(true), await measure(false)];
  const what = `3 idle hosts and ${guests.length} guests`;
  yield {
    notes: Object.entries({ Berth: ours, "Corosync and Pacemaker": theirs }).map(
      ([name, { daemons, all, mib }]) =>
        `${what}, ${name}: the daemons use ${mib.toFixed(0)} MiB and ${daemons.toFixed(2)}% of a core, or ${all.toFixed(2)}% with their children and libvirtd.`,
    ),
    targets: [
      { what: `${what}: CPU`, limit: 0.15, seen: ours.all / theirs.all, unit: "x pacemaker" },
      { what: `${what}: memory`, limit: 1.9, seen: ours.mib / theirs.mib, unit: "x pacemaker" },
    ],
  };
}

/** The medians of the hosts. CPU use is in percent of a core. */
async function costOf(fleet: Fleet, daemonName: RegExp, seconds: number) {
  const hosts = await Promise.all(
    fleet.hosts.map(async ({ libvirtd }) => {
      const proc = libvirtd.outsidePath("/proc");
      const read = () => {
        const all = processesIn(proc).filter(({ name }) => name === "libvirtd" || daemonName.test(name));
        const daemons = all.filter(({ name }) => name !== "libvirtd");
        return {
          pids: daemons.map(({ pid }) => pid),
          daemons: sum(daemons.map(({ ownSeconds }) => ownSeconds)),
          all: sum(all.map(({ ownSeconds, childSeconds }) => ownSeconds + childSeconds)),
        };
      };
      const before = read();
      await fleet.pass(seconds * 1000);
      const after = read();
      const pids = after.pids.filter((pid) => before.pids.includes(pid));
      if (pids.length < 2) throw new Error(`the daemons of ${libvirtd.hostname} were not found`);
      const percent = (key: "daemons" | "all") => (100 * (after[key] - before[key])) / seconds;
      return { daemons: percent("daemons"), all: percent("all"), mib: memoryMib(pids, proc) };
    }),
  );
  const middle = (key: "daemons" | "all" | "mib") => median(hosts.map((host) => host[key]));
  return { daemons: middle("daemons"), all: middle("all"), mib: middle("mib") };
}
