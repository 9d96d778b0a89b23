/** Tests when fence agents run and with which arguments, using a custom agent. test/storage covers Debian's agents. */
import { chmodSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { fencingOwner } from "../../../../../test/support/fencing-owner.ts";
import { testDirectory } from "../../../../../test/support/test-directory.ts";

vi.mock(import("@berth/storage"), async (original) => {
  const { fakeHost } = await import("../../../../../test/support/fake-disk-host.ts");
  const mounts = ["/ /nfs4 rw - nfs4 nas:/vm rw", "/ /nfs3 rw - nfs nas:/vm rw"];
  const blockDevice = () => ({ id: "lun", layers: ["/host3/session1/target/block/sdc"] });
  return { ...(await original()), diskHost: () => ({ ...fakeHost(mounts), blockDevice }) };
});

let directory = "";
const path = (name: string) => join(directory, name);
const calls = () => (existsSync(path("calls")) ? readFileSync(path("calls"), "utf8").trim().split("\n") : []);
const lost = { host: "h1", inc: 3 };

beforeEach(() => {
  directory = testDirectory();
  const agent = `#!/bin/sh
cd ${directory}
input=$(cat)
value() { echo "$input" | sed -n "s/^$1=//p"; }
echo "$(value device) $(value action) $(value nodename)$*" >> calls
[ ! -e "$(value device).broken" ] || { echo "cannot log in with" $input >&2; exit 1; }
[ "$(value action)" != status ] || [ ! -e preempted ] || exit 2
`;
  writeFileSync(path("agent"), agent, { mode: 0o755 });
  writeFileSync(path("command"), `#!/bin/sh\necho command "$@" >> ${path("calls")}\n`, { mode: 0o755 });
});
afterEach(() => {
  vi.useRealTimers();
});

const kinds: Readonly<Record<string, string>> = { scsi: "san", nfs: "nfs-locks" };

function config(names: readonly string[], settings: object = {}, parameters: object = {}) {
  const device = (name: string) => ({
    agent: path("agent"),
    cuts: kinds[name] ?? "power",
    parameters: { device: name, ...parameters },
    hosts: { h1: {}, h2: {} },
  });
  return { fencing: { devices: Object.fromEntries(names.map((name) => [name, device(name)])), ...settings } };
}

const breakDevice = (name: string) => writeFileSync(path(`${name}.broken`), "");

test("fences each incarnation of a host once for all its guests, whether concurrent or later", async () => {
  const { fencing } = fencingOwner(config(["bmc"]));
  await Promise.all(["a", "b", "c"].map((guest) => fencing.fence(lost, guest)));
  expect(await fencing.fence(lost, "d")).toContain("already switched off");
  expect(calls()).toEqual(["bmc off h1"]);
  await fencing.fence({ ...lost, inc: 4 }, "a");
  expect(calls()).toEqual(["bmc off h1", "bmc off h1"]);
});

test("does not fence a host that has returned as a new incarnation", async () => {
  const { fencing, state } = fencingOwner({ ...config(["bmc", "nfs"]), disk_fence: path("command") }, ["/nfs4/d"]);
  state.peer = { inc: 4 };
  await fencing.fence(lost, "a");
  expect(calls()).toEqual([]);
});

test.each([{ owns: false }, { leaseRemainingMs: 0 }])("runs no further fence level after %o", async (change) => {
  const { fencing, state } = fencingOwner(config(["bmc", "pdu"], { levels: ["bmc", "pdu"] }));
  breakDevice("bmc");
  const fenced = fencing.fence(lost, "a");
  Object.assign(state, change);
  await expect(fenced).rejects.toThrow("no longer has the guest's claim");
  expect(calls()).toEqual(["bmc off h1"]);
});

test("requires all devices of a level, and tries the next level if one fails", async () => {
  const { fencing } = fencingOwner(config(["bmc", "a", "b"], { levels: ["bmc", ["a", "b"]] }));
  breakDevice("bmc");
  breakDevice("b");
  await expect(fencing.fence(lost, "db")).rejects.toThrow(/^bmc: .*cannot log in.*; b: .*; left off: a$/);
  rmSync(path("b.broken"));
  expect(await fencing.fence(lost, "db")).toBe("h1 fenced from the disks of db (a, b)");
});

test("completes all power-offs before any power-on when several owners reboot the same host", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const settings = config(["a", "b"], { action: "reboot" });
  const [one, two, late] = [fencingOwner(settings), fencingOwner(settings), fencingOwner(settings)];
  await Promise.all([one.fencing.fence(lost, "x"), two.fencing.fence(lost, "y")]);
  await vi.advanceTimersByTimeAsync(49_000);
  expect(calls().join()).not.toContain(" on ");
  await vi.advanceTimersByTimeAsync(1_000);
  vi.useRealTimers();
  await expect.poll(() => [...one.codes, ...two.codes], { timeout: 20_000 }).toEqual(Array(4).fill("HOST_POWERED_ON"));
  expect(one.notices).toEqual([{ kind: "powered-off", ...lost }]);
  late.fencing.handlers["powered-off"]?.("h2", { kind: "powered-off", ...lost });
  await late.fencing.fence(lost, "z");
  expect(calls().map((call) => call.split(" ")[1])).toEqual([...Array(4).fill("off"), ...Array(4).fill("on")]);
});

test("leaves a fenced host off by default", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  await fencingOwner(config(["bmc"])).fencing.fence(lost, "a");
  await vi.advanceTimersByTimeAsync(50_000);
  // A running fence agent would have a deadline timer.
  expect(vi.getTimerCount()).toBe(0);
});

test("skips a fence level for disks that it does not cover", async () => {
  const settings = config(["scsi", "bmc"], { levels: ["scsi", "bmc"] });
  await fencingOwner(settings, ["/nfs3/d"]).fencing.fence(lost, "a");
  expect(calls()).toEqual(["bmc off h1"]);
  await fencingOwner(settings, ["/dev/lun", "/nfs3/d"]).fencing.fence(lost, "a");
  expect(calls().slice(1)).toEqual(["scsi on h2", "scsi off h1", "bmc off h1"]);
});

test("refuses to fence a host that no device lists", async () => {
  const { fencing } = fencingOwner(config(["bmc"]));
  await expect(fencing.fence({ host: "h3", inc: 1 }, "a")).rejects.toThrow("no fence device lists h3");
});

test("falls back to disk_fence if the devices fail or do not apply", async () => {
  breakDevice("bmc");
  await fencingOwner({ ...config(["bmc"]), disk_fence: path("command") }).fencing.fence(lost, "a");
  await fencingOwner({ ...config(["nfs"]), disk_fence: path("command") }, ["/nfs4/d"]).fencing.fence(lost, "b");
  expect(calls()).toEqual(["bmc off h1", "command h1 a", "command h1 b", "nfs off h1"]);
  const { fencing } = fencingOwner({ ...config(["nfs"]), disk_fence: "wait" }, ["/nfs4/d"]);
  await expect(fencing.fence(lost, "a")).rejects.toThrow("berth confirm-dead h1");
});

test("releases NFS locks only after the power-off, and tolerates a failed release", async () => {
  const { fencing, codes } = fencingOwner(config(["nfs", "bmc"]), ["/nfs4/d"]);
  breakDevice("bmc");
  await expect(fencing.fence(lost, "a")).rejects.toThrow();
  rmSync(path("bmc.broken"));
  expect(await fencing.fence(lost, "a")).toMatch(/\(bmc\); its NFS locks are released$/);
  expect(calls()).toEqual(["bmc off h1", "bmc off h1", "nfs off h1"]);
  breakDevice("nfs");
  expect(await fencing.fence(lost, "b")).not.toContain("locks");
  expect(codes).toEqual(["DISK_FENCE_FAILED"]);
});

test.each(["grant", "extension", "hold"] as const)(
  "leaves the NFS locks of a silent host that has a lease (%s)",
  async (reason) => {
    const { fencing, state } = fencingOwner(config(["nfs"]), ["/nfs4/d"]);
    state.mayRun = reason;
    expect(await fencing.fence(lost, "a")).toBe("no fence device stops writes of h1 to the disks of a");
    expect(calls()).toEqual([]);
  },
);

test("releases the NFS locks of a host whose lease has expired, although this host has not fenced it", async () => {
  const { fencing, state } = fencingOwner(config(["nfs"]), ["/nfs4/d"]);
  state.mayRun = "unfenced";
  await fencing.fence(lost, "a");
  expect(calls()).toEqual(["nfs off h1"]);
});

test("unfences this host at a SAN fence only with a lease, once per incarnation and again after preemption", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  const { fencing, state } = fencingOwner(config(["scsi"]), ["/dev/lun"]);
  state.leaseRemainingMs = 0;
  await expect(fencing.admit("a")).rejects.toThrow("this host has no lease");
  state.leaseRemainingMs = 1_000;
  await Promise.all([fencing.admit("a"), fencing.admit("b")]);
  state.inc += 1;
  vi.advanceTimersByTime(10_000);
  fencing.tick();
  await expect.poll(calls, { timeout: 20_000 }).toEqual(["scsi on h2", "scsi on h2"]);
  await fencing.admit("a");
  vi.advanceTimersByTime(10_000);
  writeFileSync(path("preempted"), "");
  await fencing.admit("a");
  expect(calls().slice(2)).toEqual(["scsi status h2", "scsi on h2"]);
});

test("does not unfence this host while it has a frozen copy of a guest that it no longer owns", async () => {
  const { fencing, state } = fencingOwner(config(["scsi"]), ["/dev/lun"]);
  state.owns = false;
  fencing.onFrozenGuests(["old"]);
  await expect(fencing.admit("a")).rejects.toThrow("the frozen copy of old has not gone yet");
  expect(calls()).toEqual([]);
});

test.each([
  ["nfs", "/nfs4/d", "wait", true],
  ["scsi", "/nfs3/d", "wait", true],
  ["scsi", "/nfs3/d", "none", false],
  ["bmc", "/nfs3/d", "wait", false],
])("with %s, a disk at %s and disk_fence %s, a failover needs an operator: %s", (device, disk, disk_fence, needs) => {
  expect(fencingOwner({ ...config([device]), disk_fence }, [disk]).fencing.needsOperator("a")).toBe(needs);
});

test("passes a secret on the fence agent's standard input and masks it in errors", async () => {
  writeFileSync(path("secret"), "hunter2\n", { mode: 0o600 });
  breakDevice("bmc");
  const { fencing } = fencingOwner(config(["bmc"], {}, { password: { file: path("secret") } }));
  await expect(fencing.fence(lost, "a")).rejects.toThrow(/ device=bmc password=\*+ action=off$/);
  expect(calls()).toEqual(["bmc off h1"]);
});

test.each([
  ["hunter2", 0o640, "is open to other users"],
  ["hunter2\naction=on", 0o600, "must be exactly one line"],
  ["", 0o600, "must be exactly one line"],
  ['"hunter2"', 0o600, "has spaces or quotes around it"],
])("the secret %j with mode %i is refused", async (secret, mode, why) => {
  writeFileSync(path("secret"), secret);
  chmodSync(path("secret"), mode);
  const { fencing } = fencingOwner(config(["bmc"], {}, { password: { file: path("secret") } }));
  await expect(fencing.fence(lost, "a")).rejects.toThrow(`the secret in ${path("secret")} ${why}`);
  expect(calls()).toEqual([]);
});
