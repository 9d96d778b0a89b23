import { fencedDisks } from "@berth/host-policy/fenced-disks";
import { identityFindings } from "@berth/host-policy/identity-findings";
import { storageFindings } from "@berth/host-policy/storage-findings";
import { describeProtection } from "@berth/host-policy/write-protection";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { parseConfigFile } from "@berth/runtime/config/config-file";
import { FenceCoverage } from "@berth/storage";
import { describe, expect, test } from "vitest";
import { fakeHost } from "../../../../test/support/fake-disk-host.ts";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { storageOf } from "../../src/doctor/protection.ts";

const host = {
  ...fakeHost(["/ /nfs4 rw - nfs4 nas:/vm rw", "/ /nfs3 rw - nfs nas:/vm rw", "/ /gfs rw - gfs2 /dev/mapper/san rw"]),
  blockDevice: (path: string) => ({ id: "id", layers: [path === "/dev/sdb" ? "/pci/sdb" : "/host3/session1/sdc"] }),
};

const file = (path: string) => `type='file'><source file='${path}'/>`;
const device = (path: string) => `type='block'><source dev='${path}'/>`;
const volume = "type='volume'><source pool='missing' volume='d'/>";
const rbd = "type='network'><source protocol='rbd' name='a/b'/>";

function codes(
  disk: string,
  { cache = "none", watchdog = "none", diskFence = "none", meta = [] as string[], isMember = true } = {},
) {
  const xml = `<domain><devices><disk ${disk}<driver cache='${cache}'/></disk></devices></domain>`;
  const spec = { xml, position: { file: "p.cf", line: 1, column: 1 } };
  const agent = { ...defaultAgentConfig(), watchdog, diskFence };
  const promise = guestPromise("db1", { resources: { spec }, meta });
  return storageFindings([promise], agent, isMember, host).map(({ severity, code }) => `${severity} ${code}`);
}

describe("storage findings", () => {
  test("warns if the kernel can deliver late writes, unless there is a watchdog device or disk_fence", () => {
    for (const disk of [file("/nfs4/d"), file("/nfs3/d"), file("/gfs/d"), volume, device("/dev/mapper/lun")]) {
      expect(codes(disk)).toEqual(["warning DISK_NO_FENCE"]);
      for (const watchdog of ["", "/dev/watchdog"]) expect(codes(disk, { watchdog })).toEqual([]);
      expect(codes(disk, { diskFence: "wait" })).toEqual([]);
    }
  });

  test("accepts a disk_fence command, unless this host cannot run it", () => {
    expect(codes(file("/nfs3/d"), { diskFence: "/bin/true" })).toEqual([]);
    expect(codes(file("/nfs3/d"), { diskFence: "/no/such/fence" })).toEqual(["error DISK_FENCE_UNUSABLE"]);
  });

  test("reports nothing for a local disk, or for storage whose writes end with QEMU", () => {
    for (const disk of [file("/d"), device("/dev/sdb"), rbd]) expect(codes(disk)).toEqual([]);
  });

  test("reports an error for cache='unsafe' on a shared disk", () => {
    const unsafe = { cache: "unsafe" };
    expect([codes(file("/nfs4/d"), unsafe), codes(rbd, unsafe)]).toEqual([
      ["error DISK_UNSAFE_CACHE", "warning DISK_NO_FENCE"],
      ["error DISK_UNSAFE_CACHE"],
    ]);
    expect([codes(file("/d"), unsafe), codes(rbd, { ...unsafe, meta: ["mode=gossip"] })]).toEqual([[], []]);
  });

  test("reports only cache='unsafe' on a host without a fleet", () => {
    expect(codes(file("/nfs3/d"), { isMember: false })).toEqual([]);
    expect(codes(file("/nfs3/d"), { isMember: false, cache: "unsafe" })).toEqual(["error DISK_UNSAFE_CACHE"]);
  });
});

describe("fence devices", () => {
  const units: Record<string, string> = { "/dev/lun1": "sdc", "/dev/lun2": "sdd", "/dev/mapper/san": "sdc" };
  const sanHost = {
    ...host,
    blockDevice: (path: string) => ({ id: path, layers: [`/host3/session1/target/block/${units[path]}`] }),
  };
  const devices = {
    bmc: "bmc: { agent: /bin/true, hosts: { h1: {} } }",
    scsi: "scsi: { agent: /bin/true, cuts: san, parameters: { devices: /dev/lun1 }, hosts: { h1: {} } }",
    other: "other: { agent: /bin/true, cuts: san, parameters: { devices: /dev/lun2 }, hosts: { h1: {} } }",
    nfs: "nfs: { agent: /bin/true, cuts: nfs-locks, hosts: { h1: {} } }",
  };

  function check(disk: string, listed: string, self = "h1") {
    const parsed = parseConfigFile("c.yaml", `fencing: { devices: { ${listed} } }`);
    const agent = {
      ...defaultAgentConfig(),
      watchdog: "none",
      ...(parsed.ok && { fencing: parsed.agent.fencing }),
      self,
    };
    const xml = `<domain><devices><disk ${disk}</disk></devices></domain>`;
    const promise = guestPromise("db1", { resources: { spec: { xml, position: { file: "p", line: 1, column: 1 } } } });
    const coverage = new FenceCoverage(agent.fencing, self, sanHost);
    return {
      findings: storageFindings([promise], agent, true, sanHost).map(({ code, message }) => `${code} ${message}`),
      explained: describeProtection(fencedDisks(promise, undefined, sanHost), agent, coverage),
    };
  }

  test.each([
    ["bmc", file("/nfs3/d")],
    ["bmc", file("/nfs4/d")],
    ["bmc", device("/dev/lun2")],
    ["scsi", device("/dev/lun1")],
    ["scsi", file("/gfs/d")],
  ] as const)("%s protects %s", (name, disk) => {
    expect(check(disk, devices[name])).toEqual({
      findings: [],
      explained: [expect.stringContaining(`late writes are stopped by the fence device ${name}`)],
    });
  });

  test.each([
    ["nfs", file("/nfs3/d"), "locks on nfs3 storage may not keep .* nfs does not cover this disk"],
    ["nfs", device("/dev/lun1"), "nfs does not cover this disk"],
    ["nfs", file("/nfs4/d"), "if it has to be killed, .* nfs only frees locks"],
    ["scsi", file("/nfs4/d"), "scsi does not cover this disk"],
    ["other", file("/gfs/d"), "other does not cover this disk"],
    ["scsi", device("/dev/lun2"), "scsi does not cover this disk"],
  ] as const)("%s does not stop late writes to %s", (name, disk, why) => {
    expect(check(disk, devices[name])).toEqual({
      findings: [expect.stringMatching(`^DISK_NO_FENCE .*${why}`)],
      explained: [expect.stringContaining("nothing stops late writes")],
    });
  });

  test("are an error if none lists this host, or their agent is missing", () => {
    expect(check(file("/nfs3/d"), devices.bmc, "h2").findings).toEqual([
      expect.stringMatching(/^DISK_FENCE_UNUSABLE db1 cannot fail over from this host: .* lists h2/),
    ]);
    expect(check(file("/nfs3/d"), "bmc: { agent: fence_absent, hosts: { h1: {} } }").findings).toEqual([
      expect.stringMatching(/^DISK_FENCE_UNUSABLE .*fence_absent does not exist/),
    ]);
  });
});

describe("a guest without env_spec", () => {
  const disk = (path: string, cache = "none") => `<disk ${file(path)}<driver cache='${cache}'/></disk>`;
  const recorded = (path: string) => () => `<domain><devices>${disk(path)}</devices></domain>`;
  const built = guestPromise("db1", { resources: { diskMb: 16 } });
  const agent = { ...defaultAgentConfig(), watchdog: "none", diskFence: "none" };

  test.each([
    ["its built disk", built, { volumeDir: "/nfs4" }, "/nfs4/db1.qcow2"],
    ["an attached disk", { ...built, devices: [disk("/nfs4/more")] }, {}, "/nfs4/more"],
    ["its recorded disk", guestPromise("db1", { resources: {} }), { recordedXml: recorded("/nfs4/d") }, "/nfs4/d"],
  ])("is checked with %s", (_what, promise, sources, path) => {
    const context = { ...host, ...sources };
    expect(storageFindings([promise], agent, true, context)).toMatchObject([
      { code: "DISK_NO_FENCE", guest: "db1", disk: path },
    ]);
    expect(
      storageOf([promise], context)
        .map(({ text }) => text)
        .join(),
    ).toContain("db1: /nfs4 (nfs4) is shared");
  });

  test("is checked where its disk is, after volume_dir has changed", () => {
    const context = { ...host, volumeDir: "/nfs4", recordedXml: recorded("/var/db1.qcow2") };
    expect(storageFindings([built], agent, true, context)).toEqual([]);
  });

  test("gets warnings and no errors, so its policy stays valid", () => {
    const other = { ...built, name: "db2", devices: [disk("/nfs4/db1.qcow2", "unsafe")] };
    const context = { ...host, volumeDir: "/nfs4" };
    expect([
      ...identityFindings([built, other], context),
      ...storageFindings([other], agent, false, context),
    ]).toMatchObject([
      { code: "GUEST_DISK_TWICE", severity: "warning" },
      { code: "DISK_UNSAFE_CACHE", severity: "warning" },
    ]);
  });
});
