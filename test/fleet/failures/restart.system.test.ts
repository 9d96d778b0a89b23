/** Planned restarts on the default profile, with agents that take far longer than a lease to start. */
import { readFileSync } from "node:fs";
import { uptime } from "node:os";
import type { DeadManFeed } from "@berth/claims";
import { readTmpfsFile } from "@berth/dead-man/tmpfs-file";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { guestsOn, Incident } from "../../support/fleet/incident.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const slowStartMs = 30_000;
const guests = ["roam", "on-h1", "on-h2", "on-h3"];
let fleet: Fleet;

beforeAll(async () => {
  const promises = guests.map((name) => (name === "roam" ? { name } : { name, host: name.slice("on-".length) }));
  fleet = await Fleet.start({ profile: "lan", guests: promises });
});

afterAll(async () => {
  await fleet?.stop();
});

async function restartSlowly(host: FleetHost, startMs: number): Promise<void> {
  host.daemon("agent").signal("SIGTERM");
  await host.daemon("agent").ended;
  await host.restart("dead-man");
  await host.start("agent", startMs);
}

async function longLeasesReturned(): Promise<void> {
  const isOrdinary = async (host: FleetHost) => {
    const remainingMs = (await host.snapshot().catch(() => undefined))?.claims.leaseRemainingMs ?? 0;
    return remainingMs > 0 && remainingMs <= fleet.profile.fenceMs;
  };
  const all = async () => (await Promise.all(fleet.hosts.map(isOrdinary))).every(Boolean);
  await fleet.until("each host has an ordinary lease again", all, { withinMs: slowStartMs + 20_000 });
}

it("pauses no guest when all hosts restart agent and dead-man at once", async () => {
  const incident = await Incident.begin(fleet, "all hosts restarted at once");
  await Promise.all(fleet.hosts.map((host, index) => restartSlowly(host, index * 10_000)));
  await longLeasesReturned();
  incident.fault();
  await incident.finish({ undisturbed: guests });
});

it("renews the lease while agent startup is blocked on a mount that the policy reads", async () => {
  const host = fleet.host("h1");
  const sh = (line: string) => host.libvirtd.run("sh", "-ec", line);
  const policy = readFileSync(host.disk("/etc/berth/policy/promises.cf"), "utf8");
  const incident = await Incident.begin(fleet, "h1 restarted while a mount hangs");
  host.daemon("agent").signal("SIGTERM");
  await host.daemon("agent").ended;
  host.writePolicy(policy.replace("classes:\n", '$&  "has_nas" expression => fileexists("/run/nas/there");\n'));
  // Create a FUSE mount without a server. It hangs until the FIFO is written to.
  await sh("mkdir /run/nas; mkfifo /run/nas-ends");
  const hanging = sh(`exec 7<>/dev/fuse; mount -i -n -c -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0 nas /run/nas
    read line < /run/nas-ends; exec 7>&-; umount -i -n -c -l /run/nas`);
  await expect.poll(async () => (await sh("cat /proc/mounts")).stdout).toContain("/run/nas");
  await host.start("agent");
  const feed = host.libvirtd.outsidePath("/run/berth/dead-man-feed");
  const deadlineMs = () => (readTmpfsFile(feed) as DeadManFeed).deadline.bootMs - uptime() * 1_000;
  await expect.poll(deadlineMs, { timeout: 30_000 }).toBeLessThanOrEqual(fleet.profile.fenceMs);
  expect(host.daemon("agent").log()).not.toContain("AGENT_STARTED");
  await expect.poll(() => host.daemon("agent").log(), { timeout: 30_000 }).toContain("does not respond");
  host.writePolicy(policy);
  await sh("echo > /run/nas-ends");
  await hanging;
  incident.fault();
  await incident.finish({ undisturbed: guests });
});

it("pauses no guest during an agent start of 30 s, and a later power cut fails over at the usual speed", async () => {
  const owner = await fleet.ownerOf("roam");
  const incident = await Incident.begin(fleet, `${owner.name} restarted slowly`);
  await restartSlowly(owner, slowStartMs);
  await longLeasesReturned();
  incident.fault();
  await incident.finish({ undisturbed: guests });
  expect(await fleet.ownerOf("roam")).toBe(owner);

  await owner.restart("agent");
  await longLeasesReturned();
  const ended = await guestsOn(fleet, owner.name);
  const cut = await Incident.begin(fleet, `power cut of ${owner.name} after a restart`);
  cut.fault(await owner.powerCut());
  await cut.finish({ guests: ["roam"], ended });
});
