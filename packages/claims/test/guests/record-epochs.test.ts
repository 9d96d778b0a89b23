import { expect, test } from "vitest";
import { compareStateVersions, nextStateVersion } from "../../src/base/state-version.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];
/** A record from before the registers were lost. */
const survivor = { epoch: 9, serial: 40, host: "h1" };

function ownerOf(fleet: SmallFleet) {
  fleet.advanceUntil(() => fleet.running("g").length === 1, 60_000);
  const [host = ""] = fleet.running("g");
  return { host, epoch: fleet.machine(host).agent?.guest("g")?.claim?.epoch ?? 0 };
}

test("the first claim after the registers were lost has a higher epoch than the host's record", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  for (const host of hosts) fleet.deliver(host, { kind: "records-held", guests: [{ guest: "g", version: survivor }] });
  expect(ownerOf(fleet).epoch).toBe(10);
});

test("a fenced owner's records stay below its successor's, even if they had a higher epoch than its claim", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  const first = ownerOf(fleet);
  const confirmed = nextStateVersion(first.host, first.epoch, survivor);
  fleet.deliver(first.host, { kind: "recorded", guest: "g", version: confirmed });
  fleet.advance(2_000);
  fleet.powerOff(first.host);
  const second = ownerOf(fleet);
  const late = { ...confirmed, serial: confirmed.serial + 5 };
  expect(compareStateVersions(nextStateVersion(second.host, second.epoch, confirmed), late)).toBeGreaterThan(0);
});

test("a host that does not own the guest ignores a record that it finishes late", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  const owner = ownerOf(fleet).host;
  const other = hosts.find((host) => host !== owner) ?? "";
  for (const guest of ["g", "unknown"]) {
    fleet.deliver(other, { kind: "recording", guest, awaits: "its record" });
    fleet.deliver(other, { kind: "recording-disks", guest });
    fleet.deliver(other, { kind: "recorded", guest, version: survivor });
  }
  fleet.advance(2_000);
  expect([fleet.machine(other).agent?.guest("g")?.owned, fleet.running("g")]).toEqual([false, [owner]]);
});

test.each([1, 2])("a late report of record %i changes nothing once the voters have record 2", (serial) => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  const version = { ...ownerOf(fleet), serial: 2 };
  fleet.deliver(version.host, { kind: "recorded", guest: "g", version });
  fleet.advance(2_000);
  fleet.deliver(version.host, { kind: "recorded", guest: "g", version: { ...version, serial } });
  expect(fleet.machine(version.host).agent?.guest("g")?.record).toMatchObject({ version, isPending: false });
});
