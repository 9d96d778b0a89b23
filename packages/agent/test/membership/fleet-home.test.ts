import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { profiles } from "@berth/claims";
import { createFleet, openFleetHome, saveMembers } from "@berth/fleet/membership/fleet-home";
import { loadFleetKey } from "@berth/fleet/membership/fleet-key";
import { leaveFleet } from "@berth/fleet/membership/leave-fleet";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { signMembers } from "@berth/fleet/membership/member-signing";
import { openRecordStore } from "@berth/fleet/store/open-record-store";
import { readPromisedGuests, writePromisedGuests } from "@berth/fleet/store/promised-guests-file";
import { loadHostKey } from "@berth/p2p/identity/host-key";
import { beforeEach, describe, expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { StateRecordStore } from "../../src/storage/records/state-record-store.ts";

let directory: string;
beforeEach(() => {
  directory = testDirectory();
});

const listen = ["/ip4/127.0.0.1/tcp/7946"];

async function recordsOf(stateDir: string) {
  const store = await openRecordStore(join(stateDir, "store"));
  const found = { diskId: store.diskId, records: store.load() };
  await store.close();
  return found;
}

describe("creating a fleet", () => {
  it("makes the host the only member and voter, and gives it the fleet key", async () => {
    const home = await createFleet(directory, { fleet: "blue", host: "h1", listen, profile: profiles.fast });
    const { diskId, records } = await recordsOf(directory);
    const { peerId } = await loadHostKey(directory);
    expect(home).toMatchObject({
      fleet: "blue",
      self: "h1",
      hypervisor: true,
      listen,
      join: { listen: ["/ip4/127.0.0.1/tcp/7947"], advertise: ["/ip4/127.0.0.1/tcp/7947"] },
      founding: { number: 1, voters: [{ voter: diskId, host: "h1" }], profile: { name: "fast" } },
    });
    const member = { hostId: "h1", peerId, addresses: listen, role: "voter", disk: diskId, hypervisor: true };
    expect(home.members).toMatchObject({ number: 1, members: [member] });
    expect(records).toEqual(
      expect.arrayContaining([
        { kind: "voter-disk", value: { voter: diskId } },
        { kind: "voter-active", value: { cfg: 1 } },
      ]),
    );
    expect(openFleetHome(directory)).toEqual(home);
    expect(statSync(join(directory, "fleet.key")).mode & 0o777).toBe(0o600);
  });

  it("is refused if the host is already in a fleet", async () => {
    await createFleet(directory, { host: "h1", listen });
    const refused = { code: "FLEET_EXISTS", remedy: expect.stringContaining("leave") };
    await expect(createFleet(directory, { host: "h1", listen })).rejects.toMatchObject(refused);
  });

  it.each([
    [{ host: "a b" }, /not a valid host name/],
    [{ host: "h1", fleet: "x/y" }, /not a valid fleet name/],
    [{ host: "h1", listen: ["127.0.0.1:7946"] }, /not an address/],
    [{ host: "h1", listen: ["/ip4/127.0.0.1"] }, /TCP port/],
  ])("is refused for %j, and does not make the host a member", async (init, message) => {
    await expect(createFleet(directory, { listen, ...init })).rejects.toThrow(message);
    expect(() => openFleetHome(directory)).toThrow(expect.objectContaining({ code: "FLEET_ABSENT" }));
  });
});

describe("the stored member list", () => {
  it("is refused after a manual edit, as is a damaged fleet.json", async () => {
    await createFleet(directory, { host: "h1", listen });
    const path = join(directory, "members.json");
    const text = readFileSync(path, "utf8");
    writeFileSync(path, text.replace('"voter"', '"member"'));
    expect(() => openFleetHome(directory)).toThrow(/not signed by the fleet key/);
    writeFileSync(path, text);
    writeFileSync(join(directory, "fleet.json"), "{");
    expect(() => openFleetHome(directory)).toThrow(expect.objectContaining({ code: "FLEET_INVALID" }));
  });

  it("is replaced only by a newer list", async () => {
    const { members } = await createFleet(directory, { host: "h1", listen });
    const key = loadFleetKey(directory);
    if (key === undefined) throw new RangeError("the founder has the fleet key");
    const { signature: _, ...body } = members;
    const newer = signMembers({ ...body, number: 2 }, key);
    saveMembers(directory, newer);
    expect(openFleetHome(directory).members).toEqual(newer);
    expect(() => saveMembers(directory, members)).toThrow(/outdated or replayed/);
    expect(() => saveMembers(directory, newer)).toThrow(expect.objectContaining({ code: "FLEET_INVALID" }));
  });
});

describe("makeFleet", () => {
  it("activates the recommended voters and gives every host the same member list", async () => {
    const hosts = [1, 2, 3, 4].map((n) => ({ stateDir: join(directory, `h${n}`), host: `h${n}`, listen }));
    const homes = await makeFleet(hosts, { profile: profiles.fast });
    expect(homes.map(({ self }) => self)).toEqual(["h1", "h2", "h3", "h4"]);
    const [first] = homes;
    for (const home of homes) {
      expect(home.members).toEqual(first?.members);
      expect(home.founding.voters.map(({ host }) => host)).toEqual(["h1", "h2", "h3"]);
      const { diskId, records } = await recordsOf(home.stateDir);
      expect(records.some(({ kind }) => kind === "voter-disk")).toBe(true);
      expect(records.some(({ kind }) => kind === "voter-active")).toBe(home.self !== "h4");
      expect(home.members.members.find(({ hostId }) => hostId === home.self)?.disk).toBe(diskId);
    }
  });
});

describe("leaving a fleet", () => {
  it("moves the hook's list of promised guests and the state records out of the state directory", async () => {
    await createFleet(directory, { host: "h1", listen });
    writePromisedGuests(directory, ["web1"]);
    const definition = {
      guest: "web1",
      uuid: "u",
      epoch: 57,
      xml: "<domain/>",
      applied: false,
      serial: 1,
      host: "h1",
      disks: [],
      firmware: [],
    };
    await new StateRecordStore({ stateDir: directory }).offer(definition);
    const left = await leaveFleet(directory, 0);
    expect(readPromisedGuests(directory)).toEqual({ kind: "absent" });
    expect(new StateRecordStore({ stateDir: directory }).get("web1")).toBeUndefined();
    expect(readPromisedGuests(left)).toEqual({ kind: "known", guests: ["web1"] });
    expect(new StateRecordStore({ stateDir: left }).get("web1")).toEqual(definition);
  });
});
