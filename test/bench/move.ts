/**
 * `npm run bench -- --case move` compares the downtime and throughput of live migration with `virsh migrate`. `--case
 * move-speed` runs only the two comparisons in which both or neither encrypt.
 */
import { loadavg } from "node:os";
import type { Fleet } from "../support/fleet/fleet.ts";
import { addressOf, type FleetHost } from "../support/fleet/fleet-host.ts";
import { fleetConfig, fleetGuestXml } from "../support/fleet/fleet-policy.ts";
import { agentOf, moveOf, startMovingFleet, virshMigrate } from "../support/fleet/moving-fleet.ts";
import { withBallast } from "../support/fleet/moving-guests.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import { handOversOf, quantile } from "../support/fleet/run-record.ts";
import { markdown } from "./markdown.ts";
import { migrationCertificates } from "./migration-certificates.ts";

interface Setting {
  readonly title: string;
  /** Amount of guest memory that is filled with data. */
  readonly mib: number;
  /** Bandwidth limit of the network, in `tc` syntax. @default no limit */
  readonly rate?: string;
  readonly judged: boolean;
  /** `tls`: both Berth and virsh encrypt. `direct`: neither does. @default only Berth encrypts */
  readonly likeForLike?: "tls" | "direct";
  /** Minimum throughput relative to virsh in a like-for-like comparison. Such comparisons have no downtime target. */
  readonly speedMin?: number;
}

const settings: readonly Setting[] = [
  { title: "256 MiB, 1 Gbit/s", mib: 256, rate: "1gbit", judged: true },
  { title: "256 MiB, limited only by CPU", mib: 256, judged: false },
  { title: "1 MiB, no limit: the hand-over alone", mib: 1, judged: false },
  { title: "256 MiB, no limit, default beside virsh --tls", mib: 256, judged: true, likeForLike: "tls", speedMin: 1 },
  {
    title: "256 MiB, no limit, direct beside plain virsh",
    mib: 256,
    judged: true,
    likeForLike: "direct",
    speedMin: 0.9,
  },
];

export const pauseMax = 1.2;

interface Sample {
  readonly pauseMs: number;
  readonly mibPerSecond: number;
}

/** Prints the results and returns whether the targets are met. */
export async function benchMove(rounds: number, onlyLikeForLike: boolean): Promise<boolean> {
  const load = loadavg()[0]?.toFixed(1);
  const rows: string[][] = [];
  let isMet = true;
  for (const setting of settings.filter(({ likeForLike: alike }) => alike !== undefined || !onlyLikeForLike)) {
    const { speedMin = 0.8 } = setting;
    const { ours, bare } = await measureAlternately(setting, rounds);
    const row = (what: string, key: keyof Sample, target: string, holds: (ratio: number) => boolean) => {
      const [one = 0, other = 0] = [ours, bare].map((all) =>
        quantile(
          all.map((each) => each[key]).sort((a, b) => a - b),
          0.5,
        ),
      );
      const verdict = `${target}: ${holds(one / other) ? "met" : "missed"}${setting.judged ? "" : " (not judged)"}`;
      rows.push([setting.title, what, one.toFixed(0), other.toFixed(0), (one / other).toFixed(2), verdict]);
      isMet &&= !setting.judged || holds(one / other);
    };
    if (setting.likeForLike === undefined)
      row("pause, ms", "pauseMs", `at most ${pauseMax}`, (ratio) => ratio <= pauseMax);
    if (setting.mib > 1) row("MiB/s", "mibPerSecond", `at least ${speedMin}`, (ratio) => ratio >= speedMin);
  }
  process.stdout.write(
    markdown(["memory in use, network", "what", "berth move", "virsh migrate", "ratio", "target"], rows),
  );
  process.stdout.write(
    `Medians of ${rounds} moves each, in turns; load before ${load}. Both may stop the guest for QEMU's default of 300 ms.\n`,
  );
  return isMet;
}

/** Alternately migrates two identical guests between the same hosts, one with Berth and one with virsh. */
export async function measureAlternately(
  { mib, rate, likeForLike: alike }: Pick<Setting, "mib" | "rate" | "likeForLike">,
  rounds: number,
) {
  const edit = (xml: string) => withBallast(xml, mib);
  using certificates = alike === "tls" ? migrationCertificates([1, 2].map(addressOf)) : undefined;
  const transport = alike === "direct" ? "direct" : "relay";
  const options = ["--auto-converge", ...(alike === "tls" ? ["--tls"] : [])];
  await using fleet = await startMovingFleet({
    guests: [{ name: "ours", edit }],
    later: ["bare"],
    hook: false,
    qemuSettings: certificates?.qemuSettings ?? [],
    prepare: (hosts) => {
      for (const host of alike === "direct" ? hosts : [])
        host.writeConfig(fleetConfig([`moves: { direct: true, address: ${host.address} }`]));
    },
  });
  let [from, to] = [fleet.host("h1"), fleet.host("h2")];
  await from.createByHand(fleetGuestXml({ name: "bare", edit }, ""));
  for (const { libvirtd } of rate === undefined ? [] : [from, to])
    await libvirtd.run("tc", ...`qdisc add dev eth0 root tbf rate ${rate} burst 1mb latency 10ms`.split(" "));
  const samples = { ours: [] as Sample[], bare: [] as Sample[] };
  for (let round = 0; round < rounds; round += 1, [from, to] = [to, from]) {
    const moves = [{ guest: "ours", to: to.name, boots: false }];
    samples.bare.push(await sample(fleet, "bare", to, () => virshMigrate(from, to, "bare", ...options)));
    const move = () => agentOf(from).move(from.name, "start", { moves, operator: "bench" });
    samples.ours.push(await sample(fleet, "ours", to, move));
    const record = await moveOf(from, "ours");
    if (record?.phase !== "arrived" || record.transport !== transport)
      throw new Error(`the guest did not migrate live with the ${transport} transport: ${JSON.stringify(record)}`);
  }
  return samples;
}

/** Downtime is the gap in the guest's ticks between the hosts. Throughput comes from libvirt's job statistics. */
async function sample(fleet: Fleet, guest: string, to: FleetHost, move: () => Promise<unknown>): Promise<Sample> {
  const sinceMs = nowMs();
  await Promise.all([move(), fleet.settled([guest], { withinMs: 120_000, steadyMs: 1_500, on: [to.name] })]);
  const { firstMs = Number.NaN, lastMs = 0 } = handOversOf((await fleet.recorder.look(sinceMs)).spans).at(-1) ?? {};
  const job = await to.libvirtd.virsh("domjobinfo", guest, "--completed", "--rawstats");
  return { pauseMs: firstMs - lastMs, mibPerSecond: Number(/memory_bps: (\d+)/.exec(job)?.[1]) / 2 ** 20 };
}
