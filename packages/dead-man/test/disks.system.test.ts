import { spawn } from "node:child_process";
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from "vitest";
import { tinyGuestXml } from "../../../test/support/tiny-guest.ts";
import { DeadManHost, type DeadManRun, listed } from "./dead-man-host.ts";

const generous = { timeout: 30_000, interval: 50 };
const directory = "/run/disks";
let host: DeadManHost;
let run: DeadManRun;

beforeAll(async () => {
  host = await DeadManHost.start();
  await host.libvirtd.run("mkdir", directory);
});

afterEach(async () => {
  await (run as DeadManRun | undefined)?.signal("KILL");
  for (const domain of await host.connection.domains.list({ active: true }))
    await host.connection.domains.destroy(domain);
});

afterAll(async () => {
  await host.stop();
});

const disk = (file: string, format: string, more = "<target dev='vda' bus='virtio'/>") =>
  `<disk type='file'><driver name='qemu' type='${format}'/><source file='${directory}/${file}'/>${more}</disk>`;

async function start(name: string, devices: string, extra = ""): Promise<void> {
  await host.connection.domains.createXml(tinyGuestXml({ name, devices, extra }));
}

async function image(file: string, ...options: readonly string[]): Promise<void> {
  await host.libvirtd.run(
    "qemu-img",
    "create",
    "-q",
    "-f",
    file.endsWith("raw") ? "raw" : "qcow2",
    ...options,
    `${directory}/${file}`,
    "16M",
  );
}

/** Whether another QEMU could write to an image now. It requests the same locks as another host would. */
function isFree(file: string): Promise<boolean> {
  const format = file.endsWith("raw") ? "raw" : "qcow2";
  const write = host.libvirtd.run("qemu-io", "-f", format, "-c", "write 0 512", `${directory}/${file}`);
  return write.then(
    () => true,
    () => false,
  );
}

async function startDeadMan(): Promise<void> {
  const before = run.heartbeat()?.pid;
  run.startDeadMan();
  await vi.waitFor(() => {
    expect(run.heartbeat(), run.log).toMatchObject({ libvirtUp: true });
    expect(run.heartbeat()?.pid).not.toBe(before);
  }, generous);
}

async function isolate(...guests: readonly string[]): Promise<void> {
  run.feed(
    100,
    guests.map((name) => listed(name)),
  );
  await vi.waitFor(() => {
    for (const name of guests) expect(run.log).toContain(`DISK_LET_GO ${name}:`);
  }, generous);
  expect(run.log).not.toContain("KILLED");
}

describe("a guest whose host has no lease", () => {
  it("stays in memory and releases its disks, including those with a backing file, an iothread or a copy in progress", async () => {
    run = host.newRun();
    await image("plain.raw");
    await image("base.qcow2");
    await image("chain.qcow2", "-b", `${directory}/base.qcow2`, "-F", "qcow2");
    await image("copied.qcow2");
    await host.libvirtd.run("qemu-io", "-c", "write 0 16M", `${directory}/copied.qcow2`);
    await start(
      "plain",
      `${disk("plain.raw", "raw")}<disk type='file' device='cdrom'><target dev='hda' bus='ide'/></disk>`,
    );
    const threaded = "<target dev='vda' bus='virtio'/>";
    await start(
      "chain",
      disk("chain.qcow2", "qcow2", threaded).replace("type='qcow2'", "type='qcow2' iothread='1'"),
      "<iothreads>1</iothreads>",
    );
    await start("copied", disk("copied.qcow2", "qcow2"));
    await start("diskless", "");
    await host.libvirtd.virsh(
      "blockcopy",
      "copied",
      "vda",
      `${directory}/copy.qcow2`,
      "--transient-job",
      "--bytes",
      "65536",
    );
    const names = ["plain", "chain", "copied", "diskless"];
    const files = ["plain.raw", "chain.qcow2", "copied.qcow2"];
    for (const file of files) expect(await isFree(file)).toBe(false);

    run.feed(
      60_000,
      names.map((name) => listed(name)),
    );
    await startDeadMan();
    await isolate(...names);
    for (const name of names) expect(await host.stateOf(name)).toBe("paused");
    for (const file of files) expect(await isFree(file), file).toBe(true);

    // With a lease again, a resume reacquires the disks.
    run.feed(
      60_000,
      names.map((name) => listed(name)),
    );
    await expect.poll(() => run.heartbeat()?.expired).toBe(false);
    for (const name of names) await host.libvirtd.virsh("resume", name);
    for (const file of files) expect(await isFree(file), file).toBe(false);
  });

  it("releases its disks even if an operator had paused it, and survives a second release after a dead-man restart", async () => {
    run = host.newRun();
    await image("twice.qcow2");
    await start("twice", disk("twice.qcow2", "qcow2"));
    await host.libvirtd.virsh("suspend", "twice");
    expect(await isFree("twice.qcow2")).toBe(false);
    run.feed(60_000, [listed("twice")]);
    await startDeadMan();
    await isolate("twice");
    expect(await isFree("twice.qcow2")).toBe(true);
    const process = host.processOf("twice");

    await run.signal("KILL");
    await startDeadMan();
    await vi.waitFor(() => expect(run.log.match(/DISK_LET_GO twice/g)).toHaveLength(2), generous);
    expect(host.isRunning(process)).toBe(true);
  });

  it("refuses saves and dumps, which would kill it, until it has reacquired its disks", async () => {
    run = host.newRun();
    const names = ["resumed", "kept"];
    for (const name of names) {
      await image(`${name}.qcow2`);
      await start(name, disk(`${name}.qcow2`, "qcow2"));
    }
    const guests = [listed("resumed"), listed("kept", { staysPaused: true })];
    run.feed(60_000, guests);
    await startDeadMan();
    await isolate(...names);
    const processes = names.map((name) => host.processOf(name));
    for (const name of names) {
      await expect(host.libvirtd.virsh("save", name, `/run/${name}.save`)).rejects.toThrow(/cannot migrate domain/);
      await expect(host.libvirtd.virsh("dump", name, `/run/${name}.dump`)).rejects.toThrow(/cannot migrate domain/);
    }
    for (const process of processes) expect(host.isRunning(process)).toBe(true);

    // A restarted dead-man knows which disks its predecessor released.
    await run.signal("KILL");
    run.feed(60_000, guests);
    await startDeadMan();
    await vi.waitFor(() => expect(run.heartbeat()?.withoutDisks).toEqual(["resumed"]), generous);
    await host.libvirtd.virsh("resume", "resumed");
    await vi.waitFor(() => expect(run.heartbeat()?.withoutDisks).toEqual([]), generous);
    for (const name of names) expect(await isFree(`${name}.qcow2`), name).toBe(false);
    expect(await host.stateOf("kept")).toBe("paused");
    for (const name of names) await host.libvirtd.virsh("save", name, `/run/${name}.save`);
    for (const name of names) await host.libvirtd.virsh("restore", `/run/${name}.save`);
    expect(await Promise.all(names.map((name) => host.stateOf(name)))).toEqual(["running", "paused"]);
  });

  it("cannot be resumed while another process has locked its disk", async () => {
    run = host.newRun();
    await image("taken.raw");
    await start("taken", disk("taken.raw", "raw"));
    run.feed(60_000, [listed("taken")]);
    await startDeadMan();
    await isolate("taken");
    await start("thief", disk("taken.raw", "raw"));
    run.feed(60_000, [listed("taken")]);
    await expect.poll(() => run.heartbeat()?.expired).toBe(false);
    await expect(host.libvirtd.virsh("resume", "taken")).rejects.toThrow(/lock/);
    expect(await host.stateOf("taken")).toBe("paused");
  });
});

describe("a guest whose network storage hangs when the lease expires", () => {
  it("keeps its memory but loses its connections, so that no pending write can be sent later", async () => {
    run = host.newRun();
    await image("served.raw");
    const options = ["-t", "-e", "8", "-f", "raw", "-x", "disk", "-b", "127.0.0.1", `${directory}/served.raw`];
    const [file, ...args] = host.libvirtd.inside("qemu-nbd", ...options);
    const server = spawn(file, args, { stdio: "ignore" });
    const { stdout: pid } = await vi.waitFor(() => host.libvirtd.run("pidof", "qemu-nbd"), generous);
    await expect.poll(async () => (await host.libvirtd.run("ss", "-tlnH")).stdout).toContain(":10809");
    const source = "<source protocol='nbd' name='disk'><host name='127.0.0.1' port='10809'/></source>";
    await start(
      "served",
      `<disk type='network'><driver name='qemu' type='raw' error_policy='stop' rerror_policy='stop'/>${source}<target dev='vda' bus='virtio'/></disk>`,
    );
    run.feed(60_000, [listed("served")]);
    await startDeadMan();
    await host.libvirtd.run("kill", "-STOP", pid.trim());
    // Issue a write that the storage never answers, like one from the guest itself.
    await host.libvirtd.virsh(
      "qemu-monitor-command",
      "served",
      "--hmp",
      'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend "aio_write -P 7 0 512"',
    );
    await isolate("served");
    expect(await host.stateOf("served")).toBe("paused");
    // QEMU may have reconnected, but its socket queues must be empty.
    const sockets = (await host.libvirtd.run("ss", "-tnH", "dport", "=", ":10809")).stdout;
    for (const line of sockets.split("\n").filter((text) => text !== "")) expect(line).toMatch(/^\S+\s+0\s+0\s/);
    await host.libvirtd.run("kill", "-CONT", pid.trim());
    // The wrapper process stopped together with qemu-nbd and must be continued separately.
    server.kill("SIGCONT");
  });
});
