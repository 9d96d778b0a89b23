import { hash } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { reasonOf } from "@berth/runtime/agent-error";
import { afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { fakeHost } from "../../../test/support/fake-disk-host.ts";
import { backendOf } from "../src/backend-table.ts";
import { acquireDisk, cachedMetadataOf, sharedPoolOf } from "../src/cached-metadata.ts";
import * as drbdConfiguration from "../src/drbd/config.ts";
import {
  type Acquisition,
  adviseOn,
  classifyDisk,
  type DiskHost,
  type DiskLocation,
  type DiskSource,
  storageBackends,
  ToolError,
} from "../src/index.ts";
import * as probeProcess from "../src/probe-process.ts";
import { type DrivenStorage, drbdResource, drivenStorage, lostAddress } from "./driven-storage.ts";

/** `identity` is what release 0.2.0+500fbbe hashes for the disk `a`. Hosts of both releases must agree on it. */
interface Sample {
  readonly label: string;
  readonly host: DiskHost;
  readonly disk: (name: string) => DiskSource;
  readonly identity: string | undefined;
}

const file = (type: string, source: string, identity: string | undefined): Sample => ({
  label: type,
  host: fakeHost([`/ /srv rw - ${type} ${source} rw`]),
  disk: (name) => ({ type: "file", place: `/srv/${name}`, servers: [] }),
  identity,
});
const device = (...layers: string[]): Sample => ({
  label: layers.join(" on "),
  host: fakeHost(
    [],
    layers.map((layer) => `/sys/devices/${layer}`),
  ),
  disk: (name) => ({ type: "block", place: `/dev/${name}`, servers: [] }),
  identity: "device id of /dev/a",
});
const volume = (...layers: string[]): Sample => {
  const sample = device(...layers);
  const logical = { group: "vg", name: "lv", isActive: false, layout: "plain", physical: [] } as const;
  const blockDevice = (path: string) => ({
    id: `id of ${path}`,
    layers: sample.host.blockDevice(path)?.layers,
    volume: logical,
  });
  return { ...sample, label: `a volume on ${sample.label}`, host: { ...sample.host, blockDevice } };
};
const network = (protocol: string, identity: string): Sample => ({
  label: protocol,
  host: fakeHost(),
  disk: (name) => ({ type: "network", protocol, place: `vms/${name}`, servers: ["nas:1"] }),
  identity,
});
const other = (type: string): Sample => ({
  label: `type='${type}'`,
  host: fakeHost(),
  disk: (name) => ({ type, place: `tank/${name}`, servers: [] }),
  identity: undefined,
});

const [sata, iscsi, lvm] = ["pci0000:00/ata1/block/sda", "platform/host3/session1/block/sdb", "virtual/block/dm-0"];
const subsystem = "virtual/nvme-subsystem/nvme-subsys0/nvme0n1";

/** Each back end's `shared`, `locksReachPeers` and `writesOutliveQemu`, followed by disks that it must detect. */
const expected: Readonly<Record<string, readonly [facts: readonly boolean[], ...Sample[]]>> = {
  nfs4: [[true, true, true], file("nfs4", "NAS:/vm/", "nas:/vm/a")],
  nfs3: [[true, false, true], file("nfs", "nas:/vm", "nas:/vm/a")],
  "network-fs": [
    [true, false, true],
    ...["ceph", "cifs", "beegfs", "virtiofs", "fuse", "fuse.juicefs"].map((type) => file(type, "Share", "share/a")),
    file("autofs", "/etc/auto.net", undefined),
  ],
  "cluster-fs": [[true, false, true], ...["gfs2", "ocfs2"].map((type) => file(type, "/dev/X", "id of /dev/X/a"))],
  "local-file": [
    [false, false, false],
    ...["ext4", "xfs", "zfs", "tmpfs", "overlay"].map((type) => file(type, "x", "file inode of /srv/a")),
  ],
  drbd: [[true, false, false], device("virtual/block/drbd0", sata), device(lvm, "virtual/block/drbd0", iscsi)],
  lvm: [[true, false, true], volume(iscsi), volume(lvm, sata, iscsi), volume(lvm, "virtual/block/loop0")],
  san: [
    [true, false, true],
    device(iscsi),
    device(lvm, sata, iscsi),
    device("pci0000:00/host5/rport-5:0-1/block/sdc"),
    device("virtual/nvme-fabrics/ctl/nvme0/nvme0n1"),
    device(subsystem, "virtual/nvme-fabrics/ctl/nvme0"),
    device("virtual/block/nbd0"),
    device("rbd/0/block/rbd0"),
  ],
  "local-device": [
    [false, false, false],
    device(sata),
    volume(lvm, sata),
    device(lvm, "virtual/block/md0", sata),
    device(subsystem, "pci0000:00/nvme/nvme0"),
    other("nvme"),
  ],
  rbd: [[true, false, false], network("rbd", "rbd vms/a")],
  "qemu-network": [
    [true, false, false],
    network("iscsi", "iscsi vms/a"),
    network("nfs", "nas:1:vms/a"),
    network("nbd", "nbd nas:1 vms/a"),
  ],
  unknown: [
    [true, false, true],
    file("wekafs", "x", "file inode of /srv/a"),
    device("virtual/block/etherd!e0.0"),
    device(lvm, "virtual/block/loop0"),
    other("volume"),
    other("vhostuser"),
  ],
};

test("the contract covers every back end", () => {
  expect(storageBackends.map(({ name }) => name)).toEqual(Object.keys(expected));
});

describe.each(storageBackends)("$name", (backend) => {
  const [facts, ...samples] = expected[backend.name] ?? [];

  test("declares the expected storage guarantees", () => {
    expect([backend.shared, backend.locksReachPeers, backend.writesOutliveQemu]).toEqual(facts);
  });

  describe.each(samples)("$label", ({ host, disk, identity }) => {
    test("is detected, and keeps its released identity", () => {
      const found = classifyDisk(disk("a"), host);
      expect(found.backend.name).toBe(backend.name);
      expect(found.identity).toBe(identity && hash("sha256", identity, "base64url").slice(0, 22));
      if (identity !== undefined) expect(classifyDisk(disk("b"), host).identity).not.toBe(found.identity);
    });

    test("is classified the same when given as a pool volume", () => {
      const volume = { type: "volume", place: "tank/a", servers: [] };
      expect(classifyDisk(volume, { ...host, resolveVolume: () => disk("a") })).toEqual(classifyDisk(disk("a"), host));
    });

    test("does not take a probe by another client for the guest's own I/O", () => {
      const { location } = classifyDisk(disk("a"), host);
      expect(backend.isDataPort !== undefined).toBe(location.network !== undefined);
    });

    test("is guarded if somebody has activated a thin pool or assembled an array on it", async () => {
      const { device } = classifyDisk(disk("a"), host).location;
      const thin = { group: "vg", name: "a", pool: "pool", isActive: true, layout: "pooled", physical: [] } as const;
      const stacks = {
        "vg/pool": { volume: thin },
        "/dev/md9": { layers: ["/none/block/md9", ...(device?.layers ?? [])] },
      };
      for (const [unit, stack] of Object.entries(stacks)) {
        const stacked = { backend, location: { device: device && { ...device, ...stack } } };
        const isShared = backend.shared && device !== undefined;
        expect(cachedMetadataOf(stacked)).toEqual(isShared ? { unit, isLoaded: true } : undefined);
        if (isShared) await expect(acquireDisk(stacked, { purpose: "migration" } as Acquisition)).rejects.toThrow(unit);
      }
    });

    test("identifies a thin pool by its group's UUID, and only if it is shared", () => {
      const poolOf = (groupId: string, name: string, pool: string) => {
        const volume = { group: "vg", name, pool, isActive: true, layout: "pooled", physical: [] } as const;
        const id = `LVM-${groupId.repeat(32)}${name.repeat(32)}`;
        return sharedPoolOf({ backend, location: { device: { id, layers: [], volume } } });
      };
      const pools = [poolOf("1", "a", "p"), poolOf("2", "a", "p"), poolOf("1", "a", "q")];
      expect(poolOf("1", "b", "p")).toBe(pools[0]);
      expect(new Set(pools.filter(Boolean)).size).toBe(backend.shared ? 3 : 0);
    });

    test("becomes unknown or is unaffected when the host's storage fails", () => {
      const fail = () => {
        throw Object.assign(new Error("input/output error"), { code: "EIO" });
      };
      const found = classifyDisk(disk("a"), { ...host, fileId: fail, blockDevice: fail });
      const unknown = { backend: storageBackends.at(-1), location: {}, identity: undefined };
      expect([unknown, classifyDisk(disk("a"), host)]).toContainEqual(found);
    });
  });
});

const activeBackends = storageBackends.filter(
  ({ acquire, release, probe, advise }) => acquire ?? release ?? probe ?? advise,
);

test("the contract covers every back end that acts on its storage", () => {
  expect(activeBackends.map(({ name }) => name)).toEqual(Object.keys(drivenStorage));
});

describe.each(activeBackends)("$name storage operations", (backend) => {
  const { location: locate, reads, local, takesOver = false, output } = drivenStorage[backend.name] as DrivenStorage;
  const secret = Buffer.from("the guest's own key");
  const server = createServer((socket) => socket.destroy());
  let location: DiskLocation;
  beforeAll(async () => {
    await once(server.listen(0, "127.0.0.1"), "listening");
    location = locate(`127.0.0.1:${(server.address() as AddressInfo).port}`);
    return () => void server.close();
  });
  afterEach(() => void vi.restoreAllMocks());

  const claimCheck = "requireClaim";
  const changes = (log: readonly string[]) => log.filter((entry) => entry !== claimCheck && !reads?.test(entry));
  const affectOthers = (log: readonly string[]) => changes(log).filter((entry) => !local?.test(entry));

  /** Sets up a failover from h1. If `failure` is given, every call of `StorageHost.run` throws it. */
  function setUp(change: Partial<Acquisition> = {}, failure?: ToolError) {
    const [log, warnings, failed]: [string[], string[], string[]] = [[], [], []];
    const situation = change.formerOwners?.length === 0 && change.purpose !== "migration" ? "orderly" : "held";
    vi.spyOn(drbdConfiguration, "drbdConfig").mockReturnValue([drbdResource]);
    vi.spyOn(probeProcess, "runProbe").mockImplementation(async (_key, command) => {
      log.push((command as readonly string[]).join(" "));
      return { stdout: Buffer.from('{"report":[]}'), stderr: "" };
    });
    const acquisition: Acquisition = {
      self: "h2",
      guest: "db",
      purpose: "start",
      formerOwners: ["h1"],
      formerAddresses: [lostAddress],
      async run(words) {
        const command = words.join(" ");
        expect(command).not.toMatch(new RegExp(`${secret}|${secret.toString("base64")}`));
        log.push(command);
        if (failure === undefined) return output?.(command, situation) ?? "";
        failed.push(command);
        throw failure;
      },
      secret: async () => secret,
      requireClaim: () => void log.push(claimCheck),
      warn: (text) => void warnings.push(text),
      ...change,
    };
    return { acquisition, log, warnings, failed };
  }

  test("detects the sample, and implements `store` exactly if it implements `probe`", () => {
    setUp();
    expect(backendOf(location)).toBe(backend);
    expect(backend.store?.(location) !== undefined).toBe(backend.probe !== undefined);
  });

  test("runs only read-only commands in `probe` and `advise`", async () => {
    const { acquisition, log } = setUp();
    await backend.probe?.(location, acquisition);
    await backend.advise?.(location, acquisition);
    expect(changes(log)).toEqual([]);
  });

  test("checks the claim immediately before each step that affects another host", async () => {
    const { acquisition, log, warnings } = setUp();
    await backend.acquire?.(location, acquisition);
    const before = affectOthers(log).map((command) => log[log.indexOf(command) - 1]);
    expect(before).toEqual(takesOver ? [claimCheck] : []);
    expect(warnings).toEqual([]);
  });

  test("fails without affecting another host if the claim is lost", async () => {
    const requireClaim = () => {
      throw new Error("no claim");
    };
    const { acquisition, log } = setUp({ requireClaim });
    const failure = await backend.acquire?.(location, acquisition).then(() => undefined, reasonOf);
    expect(affectOthers(log)).toEqual([]);
    expect(failure).toBe(takesOver ? "no claim" : undefined);
  });

  test.each<[string, Partial<Acquisition>]>([
    ["a migration", { purpose: "migration", formerOwners: [] }],
    ["a migration, even if it is given former owners", { purpose: "migration" }],
    ["a start after an orderly stop", { formerOwners: [] }],
  ])("affects no other host when acquiring or releasing for %s", async (_title, change) => {
    const { acquisition, log } = setUp(change);
    await backend.acquire?.(location, acquisition);
    await backend.release?.(location, acquisition);
    expect(affectOthers(log)).toEqual([]);
  });

  describe.each([
    ["is missing", new ToolError("tool cannot be run (ENOENT): install the package tools", "missing")],
    ["fails", new ToolError("tool failed with exit code 5", 5, "its own words")],
    ["hangs", new ToolError("tool did not finish within 10 s", "timeout")],
  ])("when its tool %s", (_title, failure) => {
    test.each(["acquire", "release"] as const)("%s reports the error and affects no other host", async (step) => {
      const { acquisition, log, warnings, failed } = setUp({}, failure);
      const thrown = await backend[step]?.(location, acquisition).then(() => undefined, reasonOf);
      expect([thrown, ...warnings].join().includes(failure.message)).toBe(failed.length > 0);
      expect(affectOthers(log)).toEqual([]);
    });

    test("the advice includes the error", async () => {
      const { acquisition, failed } = setUp({}, failure);
      const advice = await adviseOn({ backend, location }, acquisition);
      expect(advice.join().includes(failure.message)).toBe(failed.length > 0);
    });

    test("`probe` does not reject, and never reports a missing tool as a hanging store", async () => {
      const state = await backend.probe?.(location, setUp({}, failure).acquisition);
      expect(state?.is === "hangs" && failure.exit === "missing").toBe(false);
    });
  });
});
