import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type DiskRecord, readDisk } from "../support/fleet/disk-record.ts";
import type { PrivateLibvirtd } from "../support/libvirtd.ts";

/** `libvirt` has the capabilities that Ceph recommends. `weak` can read and write, but cannot blocklist a client. */
export const cephUsers = {
  libvirt: { secret: "ce9b0000-0000-4000-8000-000000000001", mon: "profile rbd", osd: "profile rbd pool=rbd" },
  weak: { secret: "ce9b0000-0000-4000-8000-000000000002", mon: "allow r", osd: "allow rwx pool=rbd" },
} as const;

export type CephUser = keyof typeof cephUsers;

interface CephHost {
  readonly libvirtd: PrivateLibvirtd;
}

interface CephServer {
  readonly address: string;
  readonly libvirtd: { run(program: string, ...args: string[]): Promise<{ stdout: string }> };
}

export interface CephCluster {
  /** Runs a shell command on the server as Ceph's administrator, and returns its output. */
  run(line: string): Promise<string>;
  /** Defines each user's key as a libvirt secret. The secrets survive a power cut. */
  defineSecrets(hosts: readonly CephHost[], options?: { isPrivate?: boolean }): Promise<void>;
  read(image?: string): Promise<DiskRecord>;
}

export function cephDiskXml(address: string, image = "disk", user: CephUser = "libvirt"): string {
  const auth = `<auth username='${user}'><secret type='ceph' uuid='${cephUsers[user].secret}'/></auth>`;
  const source = `<source protocol='rbd' name='rbd/${image}'><host name='${address}' port='6789'/>${auth}</source>`;
  return `<disk type='network' device='disk'><driver name='qemu' type='raw'/>${source}<target dev='hda' bus='ide'/></disk>`;
}

/** Starts one monitor and one in-memory OSD with cephx and default timeouts. The cluster stops with its host. */
export async function startCeph(host: CephServer, directory: string, images = ["disk"]): Promise<CephCluster> {
  writeConfiguration(directory, host.address);
  const run = async (line: string) =>
    (await host.libvirtd.run("sh", "-ec", `cd ${directory}; export CEPH_CONF=$PWD/ceph.conf; ${line}`)).stdout;
  const addKey = (name: string, mon: string, osd: string) =>
    `ceph-authtool keyring --gen-key --name ${name} --cap mon '${mon}' --cap osd '${osd}'`;
  const osd = randomUUID();
  for (const line of [
    "ceph-authtool --create-keyring keyring --gen-key --name mon. --cap mon 'allow *'",
    addKey("client.admin", "allow *", "allow *"),
    addKey("osd.0", "allow profile osd", "allow *"),
    ...Object.entries(cephUsers).flatMap(([user, caps]) => [
      addKey(`client.${user}`, caps.mon, caps.osd),
      `ceph-authtool keyring --print-key --name client.${user} >${user}.key`,
    ]),
    "ceph-mon --id only --mkfs; ceph-mon --id only",
    `ceph osd create ${osd}`,
    `ceph-osd --id 0 --mkfs --osd-uuid ${osd} --no-mon-config; ceph-osd --id 0 --pid-file $PWD/osd.pid`,
    "ceph osd pool create rbd 1",
    ...images.map((image) => `rbd create ${image} --size 16`),
  ])
    await run(`exec >setup.log 2>&1; ${line}`).catch((cause: unknown) => {
      throw new Error(`${line}: ${readFileSync(join(directory, "setup.log"), "utf8")}`, { cause });
    });
  return {
    run,
    defineSecrets: async (hosts, { isPrivate = false } = {}) => {
      for (const [user, { secret }] of Object.entries(cephUsers)) {
        const file = join(directory, user);
        const usage = `<usage type='ceph'><name>${user}</name></usage>`;
        writeFileSync(
          `${file}.xml`,
          `<secret private='${isPrivate ? "yes" : "no"}'><uuid>${secret}</uuid>${usage}</secret>`,
        );
        const commands = `secret-define ${file}.xml; secret-set-value ${secret} --file ${file}.key`;
        await Promise.all(hosts.map(({ libvirtd }) => libvirtd.virsh(commands)));
      }
    },
    read: async (image = "disk") => {
      const copy = join(directory, `${image.replaceAll("/", "-")}.img`);
      await run(`rbd export --no-progress rbd/${image} - >${copy}`);
      return readDisk(copy);
    },
  };
}

function writeConfiguration(directory: string, address: string): void {
  const settings = {
    fsid: randomUUID(),
    mon_host: address,
    public_addr: address,
    keyring: join(directory, "keyring"),
    ...Object.fromEntries(["run_dir", "crash_dir"].map((name) => [name, directory])),
    ...Object.fromEntries(["log_file", "mon_cluster_log_file"].map((name) => [name, join(directory, "$name.log")])),
    ...Object.fromEntries(["mon", "osd"].map((daemon) => [`${daemon}_data`, join(directory, daemon)])),
    mon_data_avail_crit: 0,
    osd_objectstore: "memstore",
    osd_pool_default_size: 1,
    // A placement group with one OSD can stay `laggy` forever once its read lease has expired, as during a SIGSTOP.
    osd_pool_default_read_lease_ratio: 100,
    osd_crush_chooseleaf_type: 0,
  };
  mkdirSync(join(directory, "osd"), { recursive: true });
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}\n`);
  writeFileSync(join(directory, "ceph.conf"), `[global]\n${lines.join("")}`);
}
