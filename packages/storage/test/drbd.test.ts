/** Tests the DRBD parsers and rules. `test/storage/drbd.system.test.ts` runs them against the real tools. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { type DrbdResource, parseDrbdConfig } from "../src/drbd/config.ts";
import { hasLiveUser } from "../src/drbd/replica.ts";
import { parseRunningOptions, unsafeSettings, unwiseSettings } from "../src/drbd/settings.ts";
import { parseDrbdStatus, parseProcDrbd, replicationState } from "../src/drbd/status.ts";

function stateOf(...lines: readonly string[]) {
  const status = parseDrbdStatus([...lines, "-"].map((line) => `exists ${line}\n`).join(""));
  return status && replicationState("r0", "h2", status);
}

const volume = (number: number, disks: string, replication = "Established", outOfSync = 0) => [
  `device name:r0 volume:${number} minor:${number} disk:${disks.split("/")[0]} size:1000 read:0 blocked:no`,
  `peer-device name:r0 peer-node-id:0 conn-name:peer volume:${number} replication:${replication} peer-disk:${disks.split("/")[1]} out-of-sync:${outOfSync}`,
];
const primary = (connection = "Connected", suspended = "no") => [
  `resource name:r0 role:Primary suspended:${suspended} write-ordering:flush`,
  `connection name:r0 peer-node-id:0 conn-name:peer connection:${connection} role:Secondary congested:no`,
];

describe("replication state", () => {
  it.each([
    ["Connected", "UpToDate/UpToDate", "Established", true, true],
    ["Connected", "UpToDate/UpToDate", "VerifyS", true, true],
    ["Connected", "UpToDate/UpToDate", "StartingSyncS", true, false],
    ["Connected", "UpToDate/Inconsistent", "SyncSource", true, false],
    ["Connected", "UpToDate/Diskless", "Established", true, false],
    ["Connected", "Diskless/UpToDate", "Established", false, true],
    ["Connected", "Inconsistent/UpToDate", "SyncTarget", false, true],
    ["Connecting", "Consistent/DUnknown", "Off", true, false],
    ["StandAlone", "Outdated/DUnknown", "Off", false, false],
  ])("derives data and sync state from %s %s %s", (connection, disks, replication, isUpToDate, isInSync) => {
    const state = stateOf(...primary(connection), ...volume(0, disks, replication));
    expect(state).toMatchObject({ role: "primary", isUpToDate, peer: { isInSync } });
  });

  it("reflects the worst volume", () => {
    const volumes = [...volume(0, "UpToDate/UpToDate"), ...volume(1, "UpToDate/Inconsistent", "SyncSource", 500)];
    expect(stateOf(...primary(), ...volumes)).toMatchObject({
      peer: { isInSync: false },
      summary: "Connected, SyncSource, UpToDate/UpToDate, UpToDate/Inconsistent",
      resyncProgress: 0.75,
    });
  });

  it("reports suspended I/O in its summary", () => {
    const state = stateOf(...primary("Connecting", "fencing"), ...volume(0, "UpToDate/DUnknown", "Off"));
    expect(state?.summary).toBe("Connecting, UpToDate/DUnknown, I/O suspended");
  });

  it("is read from /proc/drbd if that lists every volume", () => {
    const text = `version: 8.4.11 (api:1/proto:86-101)
 0: cs:SyncSource ro:Primary/Secondary ds:UpToDate/Inconsistent C r-----
    ns:4 nr:0 dw:12 dr:0 al:9 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:250
\t[==============>.....] sync'ed: 75.0% (250/1000)K
 1: cs:Unconfigured
12: cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   s---F-
    ns:4 nr:0 dw:12 dr:0 al:9 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:4`;
    const read = (...minors: number[]) => {
      const status = parseProcDrbd(text, new Map(minors.map((minor) => [minor, 1000])));
      return status && replicationState("r0", "h2", status);
    };
    expect(read(0)).toMatchObject({ summary: "Connected, SyncSource, UpToDate/Inconsistent", resyncProgress: 0.75 });
    expect(read(12)).toMatchObject({ summary: "StandAlone, UpToDate/DUnknown, I/O suspended" });
    expect([read(0, 1), read(2)]).toEqual([undefined, undefined]);
  });

  it("is unknown for a resource that is down", () => {
    expect(stateOf()).toBeUndefined();
  });

  it("ignores the additional objects and fields of DRBD 9", () => {
    const state = stateOf(
      "resource name:r0 role:Secondary suspended:no force-io-failures:no may_promote:no promotion_score:10102",
      "connection name:r0 peer-node-id:1 conn-name:h2 connection:Connected role:Primary ap-in-flight:0",
      "device name:r0 volume:0 minor:0 backing_dev:/dev/vg0/db disk:UpToDate client:no quorum:yes size:1000",
      "peer-device name:r0 peer-node-id:1 conn-name:h2 volume:0 replication:Established peer-disk:UpToDate peer-client:no",
      "path name:r0 peer-node-id:1 conn-name:h2 local:ipv4:192.0.2.1:7789 peer:ipv4:192.0.2.2:7789 established:yes",
    );
    expect(state).toMatchObject({ role: "secondary", isUpToDate: true, peer: { isInSync: true } });
  });
});

describe("settings", () => {
  const safe = { fencing: "resource-and-stonith", "fence-peer": "/usr/lib/berth/current/deploy/drbd-fence-peer" };
  const section = (options: Readonly<Record<string, string>>) =>
    `<section name="net">${Object.entries(options)
      .map(([name, value]) => `<option name="${name}" value="${value}"/>`)
      .join("")}</section>`;
  const host = (name: string) => `<host name="${name}"><volume vnr="1"><device minor="7"/></volume></host>`;
  function resource(options: Readonly<Record<string, string>>, hosts = ["h1", "h2"]): DrbdResource {
    const elsewhere = `<resource name="other">${host("h8")}${host("h9")}</resource>`;
    const own = `<resource name="r0">${hosts.map(host).join("")}${section(options)}</resource>`;
    const config = parseDrbdConfig(`<config><common>${section(safe)}</common>${elsewhere}${own}</config>`, "h1");
    if (typeof config === "string" || config[0] === undefined) throw new Error(`no resource: ${config}`);
    return config[0];
  }
  const none = new Map();

  it("are inherited from the common section, and other hosts' resources are skipped", () => {
    expect(resource({})).toMatchObject({ name: "r0", node: "h1", peers: ["h2"], volumes: new Map([[7, 1]]) });
    expect([...unsafeSettings(resource({}), none), ...unwiseSettings(resource({}), none)]).toEqual([]);
  });

  it.each([
    [{ protocol: "A" }, "", /protocol A/],
    [{}, "protocol \tB;", /protocol B/],
    [{ fencing: "resource-only" }, "", /fencing/],
    [{}, "fencing resource-and-stonith;\nfencing dont-care; # default", /fencing/],
    [{ "fence-peer": "/usr/lib/drbd/crm-fence-peer.sh" }, "", /handler/],
    [{ "fence-peer": `${safe["fence-peer"]}; exit 4` }, "", /handler/],
  ])("are unsafe for promotion: %j %s", (options, running, reason) => {
    expect(unsafeSettings(resource(options), parseRunningOptions(running))).toEqual([expect.stringMatching(reason)]);
  });

  it("are unsafe with more than two nodes", () => {
    expect(unsafeSettings(resource({}, ["h1", "h2", "h3"]), none)).toEqual(["it has 3 nodes instead of 2"]);
  });

  it.each([
    ["allow-two-primaries", "yes"],
    ["after-sb-0pri", "discard-younger-primary"],
    ["after-sb-1pri", "discard-secondary"],
    ["rr-conflict", "violently"],
    ["on-congestion", "pull-ahead"],
    ["disk-flushes", "no"],
    ["md-flushes", "no"],
    ["become-primary-on", "both"],
    ["ping-int", "60"],
  ])("doctor warns about %s %s", (name, value) => {
    expect(unwiseSettings(resource({ [name]: value }), none)).toEqual([expect.stringContaining(name)]);
  });

  it("doctor accepts two primaries during a migration", () => {
    expect(unwiseSettings(resource({}), parseRunningOptions("allow-two-primaries\tyes;"))).toEqual([]);
  });
});

it("a frozen process counts as a device user, and a killed process does not", async () => {
  const directory = testDirectory();
  const device = join(directory, "device");
  const fd = openSync(device, "w");
  const guest = spawn("cat", { stdio: ["pipe", fd, "ignore"] });
  onTestFinished(() => void guest.kill("SIGKILL"));
  closeSync(fd);
  await once(guest, "spawn");
  guest.kill("SIGSTOP");
  expect(hasLiveUser([device])).toBe(true);
  guest.kill("SIGKILL");
  expect(hasLiveUser([device])).toBe(false);
});
