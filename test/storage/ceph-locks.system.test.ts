/** Tests the `rbd` back end against real Ceph without a fleet. `qemu-io` plays the former owner. */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { readSecretValue } from "@berth/drivers/libvirt/secret-value";
import { type Acquisition, classifyDisk, type DiskSource, diskHost, runTool, type StorageHost } from "@berth/storage";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { type PrivateLibvirtd, startLibvirtd } from "../support/libvirtd.ts";
import { suiteDirectory } from "../support/test-directory.ts";
import { type CephCluster, type CephUser, cephUsers, startCeph } from "./ceph-cluster.ts";

const address = "10.77.0.9";
const directory = suiteDirectory();
let libvirtd: PrivateLibvirtd;
let ceph: CephCluster;

beforeAll(async () => {
  libvirtd = await startLibvirtd();
  await libvirtd.run("sh", "-ec", `ip link set lo up; ip address add ${address}/24 dev lo`);
  ceph = await startCeph({ address, libvirtd }, directory, ["dead", "foreign", "manual", "guarded"]);
  await ceph.defineSecrets([{ libvirtd }]);
}, 240_000);

afterAll(() => libvirtd?.stop());

const host: StorageHost = {
  self: "h2",
  run: ([program, ...args], options) => runTool(libvirtd.inside(program, ...args), options),
  secret: (auth) => readSecretValue(libvirtd.qemuUri(), auth),
};

function diskOf(image: string, user: CephUser = "libvirt"): DiskSource {
  const auth = { user, type: "ceph", uuid: cephUsers[user].secret };
  return { type: "network", protocol: "rbd", place: `rbd/${image}`, servers: [`${address}:6789`], auth };
}

async function failOver(disk: DiskSource, change: Partial<Acquisition> = {}): Promise<string[]> {
  const { backend, location } = classifyDisk(disk, diskHost());
  const warnings: string[] = [];
  await backend.acquire?.(location, {
    ...host,
    guest: "db",
    purpose: "start",
    formerOwners: ["h1"],
    formerAddresses: [address],
    requireClaim: () => {},
    warn: (text) => warnings.push(text),
    ...change,
  });
  return warnings;
}

function advise(disk: DiskSource) {
  const { backend, location } = classifyDisk(disk, diskHost());
  return backend.advise?.(location, host);
}

const locksOf = async (image: string): Promise<{ address: string }[]> =>
  JSON.parse(await ceph.run(`rbd lock ls --format json rbd/${image}`));

/** Starts a client that has written to the image and therefore holds its exclusive lock. */
async function startWriter(image: string) {
  const [program, ...args] = libvirtd.inside(
    "qemu-io",
    "-f",
    "raw",
    "-t",
    "none",
    `rbd:rbd/${image}:conf=${directory}/ceph.conf`,
  );
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "ignore"] });
  onTestFinished(() => void child.stdin.end());
  let output = "";
  child.stdout.on("data", (text) => {
    output += text;
  });
  const write = async () => {
    output = "";
    child.stdin.write("write 0 512\n");
    await expect.poll(() => output, { timeout: 60_000 }).toMatch(/wrote|failed/);
    return output.includes("wrote");
  };
  expect(await write()).toBe(true);
  return { write };
}

describe("a failover on Ceph", { timeout: 120_000 }, () => {
  it("blocklists the former owner's client, even if the Ceph configuration disables blocklisting", async () => {
    const old = await startWriter("dead");
    const [lock] = await locksOf("dead");
    const configFile = join(directory, "guest.conf");
    writeFileSync(configFile, `[global]\nmon_host = ${address}\nrbd_blocklist_on_break_lock = false\n`);
    const disk = { ...diskOf("dead"), servers: [], configFile };

    expect(await failOver(disk)).toEqual([]);

    expect(await locksOf("dead")).toEqual([]);
    expect(await ceph.run("ceph osd blocklist ls")).toContain(lock?.address);
    expect(await failOver(disk)).toEqual([]);
    await startWriter("dead");
    expect(await old.write()).toBe(false);
  });

  it("evicts only the named client of this host", async () => {
    await ceph.run("rbd create --size 16 crashed");
    const { backend, location } = classifyDisk(diskOf("crashed"), diskHost());
    const guest = await startWriter("crashed");
    const [client = "", ...others] = (await backend.clients?.(location, host, [address])) ?? [];
    expect([others, await backend.clients?.(location, host, ["10.77.0.1"])]).toEqual([[], []]);
    const backup = await startWriter("crashed");
    await backend.evict?.(location, host, client);
    expect([await backup.write(), await guest.write()]).toEqual([true, true]);
    await backend.evict?.(location, host, client);
    expect(await locksOf("crashed")).toEqual([]);
  });

  it("finds an image in a namespace, and a secret by its usage", async () => {
    await ceph.run("rbd namespace create rbd/tenant; rbd create --size 16 rbd/tenant/disk");
    await startWriter("tenant/disk");
    const disk = { ...diskOf("tenant/disk"), auth: { user: "libvirt", type: "ceph", usage: "libvirt" } };
    expect(await failOver(disk)).toEqual([]);
    expect(await locksOf("tenant/disk")).toEqual([]);
  });

  it("does not break the locks of other machines, or manual locks", async () => {
    const backup = await startWriter("foreign");
    await ceph.run("rbd lock add manual maintenance");

    expect(await failOver(diskOf("foreign"), { formerAddresses: ["10.77.0.1", "fd00::9"] })).toEqual([
      expect.stringMatching(/locked by client\.\d+ at 10\.77\.0\.9.*not known to be the guest's copy on h1/),
    ]);
    expect(await failOver(diskOf("manual"))).toEqual([expect.stringContaining('lock "maintenance"')]);

    expect(await backup.write()).toBe(true);
    expect(await locksOf("manual")).toHaveLength(1);
  });

  it("breaks no lock without the claim or the Ceph capability, and reports the missing capability", async () => {
    const old = await startWriter("guarded");
    const requireClaim = () => {
      throw new Error("no claim");
    };
    await expect(failOver(diskOf("guarded"), { requireClaim })).rejects.toThrow("no claim");
    expect(await failOver(diskOf("guarded", "weak"))).toEqual([
      expect.stringContaining("client.weak lacks `profile rbd`"),
    ]);
    expect(await old.write()).toBe(true);
  });

  it("is checked in advance without changing the cluster", async () => {
    await ceph.run("rbd create --size 16 --image-feature layering lockless");
    const blocklist = await ceph.run("ceph osd blocklist ls");
    expect(await advise(diskOf("manual"))).toEqual([]);
    expect(await advise(diskOf("manual", "weak"))).toEqual([
      expect.stringContaining("client.weak lacks `profile rbd`"),
    ]);
    expect(await advise(diskOf("lockless"))).toEqual([expect.stringContaining("has no exclusive lock")]);
    expect(await advise(diskOf("absent"))).toEqual([expect.stringContaining("No such file or directory")]);
    expect(await ceph.run("ceph osd blocklist ls")).toBe(blocklist);
  });

  it("reports an unset or malformed secret without printing a key", async () => {
    const uuid = "ce9b0000-0000-4000-8000-000000000003";
    const disk = { ...diskOf("manual"), auth: { user: "libvirt", type: "ceph", uuid } };
    const { backend, location } = classifyDisk(disk, diskHost());
    const probe = () => backend.probe?.(location, host);
    writeFileSync(join(directory, "unset.xml"), `<secret><uuid>${uuid}</uuid></secret>`);
    await libvirtd.virsh(`secret-define ${directory}/unset.xml`);
    expect(await probe()).toEqual({ is: "lacks", why: expect.stringContaining("has no value") });

    await libvirtd.virsh(`secret-set-value ${uuid} --plain --file ${directory}/libvirt.key`);
    expect(await probe()).toEqual({ is: "lacks", why: expect.stringContaining("is not a Ceph key") });
    const [advice] = (await advise(disk)) ?? [];
    expect(advice).toContain("failed to decode key");
    expect(advice).not.toMatch(/[\w+/]{30}|ceph\.conf/);
  });

  it("uses Ceph's keyring for a private libvirt secret, and warns if there is no keyring", async () => {
    await ceph.defineSecrets([{ libvirtd }], { isPrivate: true });
    expect(await failOver(diskOf("dead"))).toEqual([
      expect.stringMatching(/does not reveal the private secret .*no keyring for client\.libvirt/),
    ]);
    expect(await advise({ ...diskOf("dead"), configFile: join(directory, "ceph.conf") })).toEqual([]);

    // A host that has the keyring, but no ceph.conf.
    const install = `mount -t tmpfs tmpfs /etc/ceph; cp ${directory}/keyring /etc/ceph/ceph.client.libvirt.keyring; exec "$@"`;
    const run: StorageHost["run"] = (command, options) =>
      host.run(["unshare", "--mount", "sh", "-ec", install, "sh", ...command], options);
    const { backend, location } = classifyDisk(diskOf("dead"), diskHost());
    expect(await backend.advise?.(location, { ...host, run })).toEqual([]);
  });
});
