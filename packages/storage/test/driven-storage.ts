/** For each back end that operates on its storage, a fake disk that a failed host still holds. */
import type { DiskLocation } from "../src/index.ts";
import { parseMounts } from "../src/mounts.ts";

export interface DrivenStorage {
  /** @param server a TCP server on loopback, as `host:port` */
  readonly location: (server: string) => DiskLocation;
  /** Matches commands that change nothing. */
  readonly reads?: RegExp;
  /** Matches commands that affect only this host. Every other command counts as affecting another host. */
  readonly local?: RegExp;
  /** Whether a failover runs a command that takes the disk from the failed host. */
  readonly takesOver?: true;
  /** Returns a command's fake output. `situation` is `orderly` if the former owner has released the disk. */
  readonly output?: (command: string, situation: "held" | "orderly") => string;
}

export const lostAddress = "192.0.2.1";

export const drbdResource = {
  name: "r0",
  node: "h2",
  peers: ["h1"],
  replicas: ["h1", "h2"],
  volumes: new Map([[0, 0]]),
  options: new Map([
    ["fencing", "resource-and-stonith"],
    ["fence-peer", "/usr/lib/berth/current/deploy/drbd-fence-peer"],
  ]),
};

function mounted(type: string): DrivenStorage {
  const [mount] = parseMounts(`1 0 0:1 / /no/such/mount rw - ${type} nas:/vm rw`);
  return { location: () => ({ file: mount && { mount, path: "/a", local: "/no/such/mount/a" } }) };
}

const iscsi = "/sys/devices/platform/host3/session1/block/sdb";
/** A device node that must exist, because probes read it. */
const node = "/dev/null";
const volume = { group: "contract", name: "a", isActive: false, layout: "plain", physical: [node] } as const;
const onVolume = (layer: string): DrivenStorage => ({
  location: () => ({ device: { id: "a", layers: [layer], volume } }),
  reads: /^(?:dd if=|env lvm fullreport --readonly)/,
  local: /^lvchange --activate=/,
});

export const drivenStorage: Readonly<Record<string, DrivenStorage>> = {
  nfs4: mounted("nfs4"),
  nfs3: mounted("nfs"),
  "network-fs": mounted("cifs"),
  "cluster-fs": mounted("gfs2"),
  drbd: {
    location: () => ({ device: { id: undefined, layers: ["/sys/devices/virtual/block/drbd0"] } }),
    reads: /^drbdsetup (?:events2|show) /,
    local: /^drbdadm (?:primary|secondary|net-options) /,
    takesOver: true,
    output: (command, situation) =>
      command.startsWith("drbdsetup show")
        ? "protocol C;\nfencing resource-and-stonith;"
        : [
            "exists resource role:Secondary suspended:no",
            `exists connection connection:Connected role:${situation === "orderly" ? "Secondary" : "Primary"}`,
            "exists device volume:0 disk:UpToDate",
            "exists peer-device volume:0 replication:Established peer-disk:UpToDate",
          ].join("\n"),
  },
  lvm: onVolume(iscsi),
  san: { location: () => ({ device: { id: "a", layers: [iscsi], node } }), reads: /^dd if=/ },
  "local-device": onVolume("/sys/devices/pci0000:00/ata1/block/sda"),
  rbd: {
    location: (server) => ({
      network: {
        type: "network",
        protocol: "rbd",
        place: "vms/a",
        servers: [server],
        auth: { user: "libvirt", type: "ceph", usage: "vms" },
      },
    }),
    // The Python script counts as read-only, because its blocklist request is deliberately malformed.
    reads: /^rbd .* (?:lock ls|info) |^rados .* stat |^\/usr\/bin\/python3 .*"none\/0"/s,
    takesOver: true,
    output: (command) =>
      JSON.stringify(
        command.includes(" lock ls ")
          ? [{ id: "auto 1", locker: "client.7", address: `${lostAddress}:0/9` }]
          : { features: ["exclusive-lock"] },
      ),
  },
  "qemu-network": {
    location: (server) => ({ network: { type: "network", protocol: "nbd", place: "a", servers: [server] } }),
  },
};
