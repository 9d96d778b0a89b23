/** An NFSv4 server keeps a dead host's lock until that host's NFS lease ends. Here a process holds the lock instead. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { launcher } from "../../support/fleet/fleet-host.ts";
import { executingOn } from "../../support/fleet/run-record.ts";

/**
 * Locks the bytes by which QEMU signals that it writes the image and allows no other writer. They are read locks, so
 * they do not conflict with those of the running guest.
 */
const holdLock = `
  use Fcntl;
  open my $disk, "<", shift or die $!;
  for my $byte (101, 201) { fcntl $disk, F_SETLK, my $lock = pack("s s x4 q q i x4", F_RDLCK, 0, $byte, 1, 0) or die $! }
  syswrite STDOUT, "held";
  <STDIN>;
`;

it("waits for a dead host's disk lock, reports that on every host, and counts no crash", {
  timeout: 300_000,
}, async () => {
  await using fleet = await Fleet.start({ profile: "lan", guests: [{ name: "db", disk: "locked" }] });
  const lost = await fleet.knownOwnerOf("db");
  await fleet.calm(["db"]);
  const others = fleet.hosts.filter((host) => host !== lost);
  const disk = join(fleet.storage, "db.img");
  const holder = spawn("perl", ["-e", holdLock, disk]);
  onTestFinished(() => void holder.kill());
  await once(holder.stdout, "data");

  await lost.powerCut();
  const berth = (command: string) =>
    Promise.all(
      others.map(async (host) =>
        (await host.libvirtd.run("sh", "-c", `${launcher} ${command} || true`)).stdout.replaceAll(/\s+/g, " "),
      ),
    );
  const waiting = expect.stringContaining(`its disk ${disk} is still locked by ${lost.name}`);
  for (const command of ["explain db", "status"])
    await expect.poll(() => berth(command), { timeout: 90_000, interval: 1_000 }).toEqual([waiting, waiting]);
  expect(executingOn(await fleet.recorder.look(), "db")).toEqual([]);

  holder.kill();
  await fleet.until("db executes again", (record) => executingOn(record, "db").length === 1, { withinMs: 60_000 });
  expect((await berth("events")).join()).not.toMatch(/GUEST_ENDED|GUEST_CRASHED/);
});
