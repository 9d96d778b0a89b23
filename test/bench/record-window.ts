/**
 * `npm run bench -- --case record-window` measures the window after an external snapshot in which a power cut would
 * leave the snapshot out of the guest's state record.
 */
import { loadavg } from "node:os";
import { Fleet } from "../support/fleet/fleet.ts";
import { quantile } from "../support/fleet/run-record.ts";
import { markdown } from "./markdown.ts";

export async function benchRecordWindow(rounds: number): Promise<void> {
  const load = loadavg()[0]?.toFixed(1);
  await using fleet = await Fleet.start({ profile: "lan", guests: [{ name: "db", disk: "locked" }] });
  await fleet.calm(["db"]);
  const owner = await fleet.ownerOf("db");
  const confirmedSerial = async () => {
    const record = (await owner.snapshot()).claims.guests.find(({ guest }) => guest === "db")?.record;
    return record?.isPending === false ? record.version.serial : 0;
  };
  const [commands, windows]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    await fleet.pass(1_000);
    const before = await confirmedSerial();
    const beganMs = performance.now();
    await owner.libvirtd.virsh("snapshot-create-as", "db", `s${round}`, "--disk-only", "--no-metadata");
    const returnedMs = performance.now();
    while ((await confirmedSerial()) <= before)
      if (performance.now() - returnedMs > 60_000) throw new Error("the snapshot was not recorded");
    commands.push(returnedMs - beganMs);
    windows.push(performance.now() - returnedMs);
  }
  const row = (what: string, samples: number[]) => {
    const sorted = samples.toSorted((a, b) => a - b);
    return [what, `${quantile(sorted, 0.5)?.toFixed(0)}`, `${sorted.at(-1)?.toFixed(0)}`];
  };
  const rows = [row("virsh snapshot-create-as", commands), row("from its return to the record at a majority", windows)];
  process.stdout.write(markdown(["what", "median, ms", "maximum, ms"], rows));
  process.stdout.write(`${rounds} external snapshots on three hosts; load before ${load}.\n`);
}
