/** `--case availability`: what ordinary events cost three kinds of guests on real hosts with the default profile. */
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { grantMs } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { makeDisk } from "../support/fleet/disk-record.ts";
import { Fleet } from "../support/fleet/fleet.ts";
import { launcher } from "../support/fleet/fleet-host.ts";
import type { GuestPromise } from "../support/fleet/fleet-policy.ts";
import { addSecondNetwork, agentOf } from "../support/fleet/moving-fleet.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import { costOf, costText, isWithin } from "./availability-cost.ts";
import { type Row, rowsNamed } from "./availability-rows.ts";
import { markdown, markdownRow } from "./markdown.ts";

const localDisk = "/var/lib/libvirt/images/local.img";

const guests: readonly GuestPromise[] = [
  // QEMU's image lock would hide a second copy.
  { name: "movable", disk: "unlocked" },
  { name: "pinned", disk: "locked", host: "h1" },
  { name: "local", disk: "locked", edit: (xml) => xml.replace(/<source file='[^']*'/, `<source file='${localDisk}'`) },
];

const waiting = { withinMs: 60_000, everyMs: 250 };

/** Prints each row as it ends. Returns whether all targets were met. */
export async function benchAvailability(
  rowList: string | undefined,
  onIsolated: string,
  networks: string,
): Promise<boolean> {
  if (!/^[12]$/.test(networks)) throw new Error(`--networks is 1 or 2, not ${networks}`);
  if (!["run_if_pinned", "pause"].includes(onIsolated))
    throw new Error(`--on-isolated is run_if_pinned or pause, not ${onIsolated}`);
  const [rows, pins] = [rowsNamed(rowList), onIsolated === "run_if_pinned"];
  process.stdout.write(markdown(["Event", "Movable guest", "Policy names one host", "Local disk"], []));
  const misses: string[] = [];
  let fleet: Fleet | undefined;
  for (const [index, row] of rows.entries()) {
    let isReusable = false;
    try {
      fleet ??= await startFleet(onIsolated, row.adopts === true, networks === "2");
      if (row.adopts !== true) await prepare(fleet, pins);
      const { cells, missed, faults } = await measure(
        fleet,
        networks === "2" && row.cutsNetwork ? { ...row, movable: "nothing" } : row,
        pins,
      );
      process.stdout.write(markdownRow([row.title, ...cells]));
      for (const text of [...missed, ...faults]) misses.push(`${row.name}: ${text} (${fleet.keepLogs()})`);
      isReusable = faults.length === 0;
    } catch (error) {
      process.stdout.write(markdownRow([row.title, ...guests.map(() => "**not measured**")]));
      misses.push(`${row.name}: ${reasonOf(error)} (${fleet?.keepLogs() ?? "the fleet did not start"})`);
    }
    if (isReusable && rows[index + 1]?.adopts !== true) continue;
    await fleet?.stop();
    fleet = undefined;
  }
  await fleet?.stop();
  const verdict = misses.length === 0 ? "These rows meet their targets." : `Missed:\n${misses.join("\n")}`;
  process.stdout.write(`\nProfile lan-guarded, ${networks} networks, on_isolated=${onIsolated}. ${verdict}\n`);
  return misses.length === 0;
}

/** Starts the guests on h1 without Berth, which then adopts them unless that is left to the row. */
async function startFleet(onIsolated: string, isLeftToRow: boolean, hasTwoNetworks: boolean): Promise<Fleet> {
  const config = [`guest_defaults: { on_isolated: ${onIsolated} }`];
  const fleet = await Fleet.start({ profile: "lan-guarded", guests, config, berth: false });
  try {
    const h1 = fleet.host("h1");
    for (const host of fleet.hosts) mkdirSync(host.disk(dirname(localDisk)), { recursive: true });
    if (hasTwoNetworks) await addSecondNetwork(fleet);
    makeDisk(h1.disk(localDisk));
    for (const guest of fleet.guests) {
      await h1.createByHand(fleet.xmlOf(guest));
      await h1.libvirtd.virsh("define", "/run/by-hand.xml");
    }
    await fleet.settled(fleet.guests, waiting);
    if (!isLeftToRow) await fleet.startBerth();
    return fleet;
  } catch (error) {
    await fleet.stop();
    throw error;
  }
}

/** Returns the movable guest to h1, and waits until it can fail over and the other guests are pinned. */
async function prepare(fleet: Fleet, pins: boolean): Promise<void> {
  const h1 = fleet.host("h1");
  const owner = await fleet.knownOwnerOf("movable");
  const canFailOver = async () => {
    const { items } = await agentOf(owner).list("guests");
    return items.find(({ name }) => name === "movable")?.failover?.ready.length === 2;
  };
  await fleet.until("both other hosts can take the movable guest", canFailOver, waiting);
  if (owner !== h1) {
    await owner.libvirtd.run(launcher, "release", "movable", "--to", "h1", "--wait", "--timeout", "60s");
    await fleet.until("the movable guest can fail over again", canFailOver, waiting);
  }
  const isClaimed = async () => {
    const views = (await h1.snapshot()).claims.guests;
    return fleet.guests.every((guest) => {
      const view = views.find((each) => each.guest === guest);
      return view?.owned === true && view.phase === "running" && "pinnedTo" in view === (pins && guest !== "movable");
    });
  };
  await fleet.until(`h1 owns all guests${pins ? ", and has pinned two" : ""}`, isClaimed, waiting);
  await fleet.settled(fleet.guests, { ...waiting, on: ["h1"] });
}

async function measure(fleet: Fleet, row: Row, pins: boolean) {
  const sinceMs = nowMs();
  await row.run(fleet, fleet.host("h1"));
  const faults: string[] = [];
  const record = await awaitRecovery(fleet, row).catch((error) => {
    faults.push(`the fleet did not recover: ${reasonOf(error)}`);
    return fleet.recorder.look();
  });
  faults.push(...fleet.diskFaults());
  const missed: string[] = [];
  const cells = fleet.guests.map((guest) => {
    const cost = costOf(record, guest, sinceMs);
    const limit = guest === "movable" ? (row.movable ?? "reboot") : pins ? (row.pinned ?? "nothing") : "reboot";
    if (isWithin(cost, limit)) return costText(cost);
    missed.push(`${guest}: ${costText(cost)}; the limit is one copy and "${limit}"`);
    return `**${costText(cost)} (missed)**`;
  });
  return { cells, missed, faults };
}

async function awaitRecovery(fleet: Fleet, row: Row) {
  // A fault can take effect after its repair, until the leases granted before then have expired.
  await fleet.pass(grantMs(fleet.profile));
  await fleet.calm(fleet.guests, 90_000);
  if (row.adopts === true) for (const guest of fleet.guests) await fleet.knownOwnerOf(guest);
  return fleet.settled(fleet.guests, waiting);
}
