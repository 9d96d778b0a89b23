import { expect, test } from "vitest";
import { cacheOfFile, withDiskCache, withDiskCaches } from "../../src/commands/shared/disk-cache.ts";

const answers = {
  direct: { isShared: true, hasDirectIo: true },
  buffered: { isShared: true, hasDirectIo: false },
  local: { isShared: false, hasDirectIo: true },
};

function fleetOf(...kinds: readonly (keyof typeof answers | "older" | "down" | "witness")[]) {
  const requests: unknown[] = [];
  const hosts = kinds.map((kind, index) => ({
    name: String(index),
    state: kind === "down" ? "down" : "up",
    hypervisor: kind !== "witness",
  }));
  const inspect = async (host: string, _call: string, request: unknown) => {
    requests.push(request);
    return answers[kinds[Number(host)] as keyof typeof answers] ?? Promise.reject(new Error("unknown call"));
  };
  return { requests, fleet: { hosts: async () => hosts, inspect } as never };
}

const disk = (file: string, target: string, driver = "") =>
  `<disk type='file'><driver type='qcow2'${driver}/><source file='${file}'/><target dev='${target}'/></disk>`;
const cachesIn = (xml: string) => xml.match(/<driver[^>]*>/g)?.map((driver) => /cache=.(\w+)/.exec(driver)?.[1]);

test.each([
  [["direct", "direct", "witness"], "none"],
  [["direct", "buffered"], undefined],
  [["direct", "local"], undefined],
  [["direct", "older"], undefined],
  [["direct", "down"], undefined],
  [["witness"], undefined],
] as const)("with the hosts %j, a new file gets the cache mode %s", async (kinds, cache) => {
  expect(await cacheOfFile("/nas/db.qcow2", fleetOf(...kinds).fleet)).toBe(cache);
});

test("the hosts check the file's directory and its base image", async () => {
  const { fleet, requests } = fleetOf("direct");
  await cacheOfFile("/nas/db.qcow2", fleet, "/images/debian.qcow2");
  expect(requests).toEqual([{ path: "/nas", base: "/images/debian.qcow2" }]);
});

test("a volume that is not a file needs no host's answer", async () => {
  const xml = "<disk type='block'><driver type='raw'/><source dev='/dev/drbd400'/></disk>";
  expect(cachesIn(await withDiskCache(xml, fleetOf("down").fleet))).toEqual(["none"]);
});

test("a clone's definition changes only in its new disks that state no mode", async () => {
  const disks = [disk("/nas/a", "vda"), disk("/nas/b", "vdb", " cache='writethrough'"), disk("/nas/kept", "vdc")];
  const xml = `<domain><devices>${disks.join("")}</devices></domain>`;
  const changed = await withDiskCaches(xml, ["/nas/a", "/nas/b"], fleetOf("direct").fleet);
  expect(cachesIn(changed)).toEqual(["none", "writethrough", undefined]);
});
