import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { deviceUse, nfsUse } from "../../src/holdback/kernel-clients.ts";

describe("an NFS mount", () => {
  const statistics = "\tnfsv4:\tsessions,pnfs=not configured,lease_time=90\n\txprt:\ttcp 831 1 2 0\n";
  const connections = () => [
    { local: "10.0.0.1:831", remote: "10.0.0.9:20490" },
    { local: "10.0.0.1:40000", remote: "10.0.0.9:7946" },
  ];

  test.each([
    ["vers=4.2,proto=tcp,nconnect=4,addr=10.0.0.9", ["10.0.0.9 2049"]],
    ["vers=4.1,proto=tcp6,port=2050,addr=fd00:0:0::0009", ["fd00::9 2050"]],
    ["vers=3,proto=tcp,port=2050,mountport=57132,addr=10.0.0.9", ["10.0.0.9 2050"]],
    ["vers=3,proto=tcp,mountaddr=10.0.0.8,addr=10.0.0.9", ["10.0.0.9 2049", "10.0.0.9 111", "10.0.0.9 20490"]],
  ])("with %s has the paths %s", (options, expected) => {
    const { paths, isComplete } = nfsUse(`rw,${options}`, statistics, connections);
    expect([isComplete, paths.map(({ address, port }) => `${address} ${port}`)]).toEqual([true, expected]);
  });

  test.each([
    ["RDMA", "vers=4.2,proto=rdma,port=20049,addr=10.0.0.9", statistics],
    ["UDP", "vers=3,proto=udp,addr=10.0.0.9", statistics],
    ["session trunking", "vers=4.2,proto=tcp,max_connect=2,addr=10.0.0.9", statistics],
    ["pNFS", "vers=4.1,proto=tcp,addr=10.0.0.9", "\tnfsv4:\tsessions,pnfs=LAYOUT_NFSV4_1_FILES\n"],
    ["a link-local address", "vers=4.2,proto=tcp6,addr=fe80::9%eth0", statistics],
  ])("cannot be held back with %s", (_, options, section) => {
    expect(nfsUse(options, section, connections).isComplete).toBe(false);
  });
});

describe("a block device", () => {
  const map = "/sys/devices/virtual/block/dm-0";
  const iscsi = "/sys/devices/platform/host3/session1/target3:0:0/3:0:0:1/block/sdb";
  const connection = "iscsi_connection/connection1:0";

  function classes(changes: Readonly<Record<string, string>> = {}): string {
    const directory = testDirectory();
    const files = {
      "scsi_host/host3/proc_name": "iscsi_tcp",
      "iscsi_host/host3/netdev": "(null)",
      "iscsi_session/session1/ifacename": "default",
      [`${connection}/persistent_address`]: "10.0.0.9",
      [`${connection}/persistent_port`]: "3260",
      "iscsi_connection/connection10:0/persistent_address": "10.0.0.10",
      ...changes,
    };
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, name)), { recursive: true });
      writeFileSync(join(directory, name), `${content}\n`);
    }
    return directory;
  }

  test("on iSCSI has the configured portal and the one to which its login was redirected", () => {
    const redirected = classes({ [`${connection}/address`]: "10.0.0.11", [`${connection}/port`]: "3261" });
    expect(deviceUse([map, iscsi], redirected)).toEqual({
      paths: [
        { address: "10.0.0.9", port: 3260 },
        { address: "10.0.0.11", port: 3261 },
      ],
      devices: [map],
      isComplete: true,
    });
  });

  test.each([{ "iscsi_host/host3/netdev": "eth1" }, { "iscsi_session/session1/ifacename": "storage" }])(
    "is taken as bound to an interface with %o",
    (changes) => expect(deviceUse([iscsi], classes(changes)).paths).toMatchObject([{ isBound: true }]),
  );

  test.each<[string, readonly string[] | undefined, Record<string, string>]>([
    ["iSER", [iscsi], { "scsi_host/host3/proc_name": "iser" }],
    ["a portal that is known only by name", [iscsi], { [`${connection}/persistent_address`]: "nas" }],
    ["a second path on Fibre Channel", [map, iscsi, "/sys/devices/pci0/host4/rport-4:0-1/target4:0:0/block/sdc"], {}],
    ["a loop device", ["/sys/devices/virtual/block/loop0"], {}],
    ["no path left", [map], {}],
    ["unreadable layers", undefined, {}],
  ])("cannot be held back with %s", (_, layers, changes) => {
    expect(deviceUse(layers, classes(changes)).isComplete).toBe(false);
  });
});
