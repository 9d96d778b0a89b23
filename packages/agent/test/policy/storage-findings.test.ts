import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { describe, expect, test } from "vitest";
import { fakeHost } from "../../../../test/support/fake-disk-host.ts";
import { storageFindings } from "../../src/policy/storage-findings.ts";
import { guestPromise } from "../guest-promise.ts";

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
  { cache = "none", watchdog = "", diskFence = "none", meta = [] as string[], isMember = true } = {},
) {
  const xml = `<domain><devices><disk ${disk}<driver cache='${cache}'/></disk></devices></domain>`;
  const spec = { xml, position: { file: "p.cf", line: 1, column: 1 } };
  const agent = { ...defaultAgentConfig(), watchdog, diskFence };
  const promise = guestPromise("db1", { resources: { spec }, meta });
  return storageFindings([promise], agent, isMember, host).map(({ severity, code }) => `${severity} ${code}`);
}

describe("what storage cannot give", () => {
  test("is said where the kernel goes on sending, unless a watchdog resets the host", () => {
    for (const disk of [file("/nfs4/d"), file("/nfs3/d"), file("/gfs/d"), volume, device("/dev/mapper/lun")]) {
      expect(codes(disk)).toEqual(["warning DISK_NO_FENCE"]);
      expect(codes(disk, { watchdog: "/dev/watchdog" })).toEqual([]);
      expect(codes(disk, { diskFence: "wait" })).toEqual([]);
    }
  });

  test("is made good by a disk_fence, unless this host cannot run it", () => {
    expect(codes(file("/nfs3/d"), { diskFence: "/bin/true" })).toEqual([]);
    expect(codes(file("/nfs3/d"), { diskFence: "/no/such/fence" })).toEqual(["error DISK_FENCE_UNUSABLE"]);
  });

  test("is nothing to warn of for a disk of this host, and where writes end with QEMU", () => {
    for (const disk of [file("/d"), device("/dev/sdb"), rbd]) expect(codes(disk)).toEqual([]);
  });

  test("is an error for a cache that ignores flushes, on a disk that other hosts reach", () => {
    const unsafe = { cache: "unsafe" };
    expect([codes(file("/nfs4/d"), unsafe), codes(rbd, unsafe)]).toEqual([
      ["error DISK_UNSAFE_CACHE", "warning DISK_NO_FENCE"],
      ["error DISK_UNSAFE_CACHE"],
    ]);
    expect([codes(file("/d"), unsafe), codes(rbd, { ...unsafe, meta: ["mode=gossip"] })]).toEqual([[], []]);
  });

  test("does not matter to a host without a fleet, but for the cache", () => {
    expect(codes(file("/nfs3/d"), { isMember: false })).toEqual([]);
    expect(codes(file("/nfs3/d"), { isMember: false, cache: "unsafe" })).toEqual(["error DISK_UNSAFE_CACHE"]);
  });
});
