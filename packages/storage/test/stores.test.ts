import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { type DiskLocation, runTool, type StorageHost } from "../src/index.ts";
import { parseMounts, readMounts } from "../src/mounts.ts";
import { probeByCommand } from "../src/store-command.ts";
import { mountStore, serverStore } from "../src/stores.ts";

const host: StorageHost = { self: "h1", run: runTool, secret: async () => undefined };
const onMount = (point: string, type: string, source: string): DiskLocation => {
  const [mount = expect.fail()] = parseMounts(`9 1 0:9 / ${point} rw - ${type} ${source} rw`);
  return { file: { mount, path: "/db.img", local: `${point}/db.img` } };
};
const onServers = (protocol: string, ...servers: string[]): DiskLocation => ({
  network: { type: "network", place: "db", protocol, servers },
});

it.each([
  ["/srv/a", "nfs4", "NAS:/vms/", "share nas:/vms"],
  ["/srv/b", "nfs4", "nas:/", "share nas:/"],
  ["/srv/c", "gfs2", "/dev/sdb", "mount /srv/c"],
  ["/srv/d", "virtiofs", "images", "mount /srv/d"],
  ["/srv/e", "autofs", "systemd-1", undefined],
])("names the store of %s (type %s, source %s) as %s", (point, type, source, name) => {
  expect(mountStore.store(onMount(point, type, source))).toBe(name);
});

it("a mount responds while it is in the mount table, and is reported as missing otherwise", async () => {
  const mount = readMounts().find(({ point }) => point === "/proc") ?? expect.fail();
  const probe = (source: string) => mountStore.probe(onMount("/proc", "nfs4", source), host);
  expect(await probe(mount.source)).toEqual({ is: "responds" });
  expect(await probe("nas:/vms")).toEqual({ is: "lacks", why: "/proc is not mounted" });
});

it("a file that was mounted over itself still responds afterwards, unlike one that came from elsewhere", async () => {
  const outer = readMounts().find(({ point }) => point === "/proc") ?? expect.fail();
  const probe = (change: object) =>
    mountStore.probe({ file: { mount: { ...outer, point: "/proc/db.img", ...change }, path: "", local: "" } }, host);
  expect(await probe({ root: "/db.img" })).toEqual({ is: "responds" });
  expect(await probe({ source: `${outer.source}/db.img` })).toEqual({ is: "responds" });
  expect(await probe({ root: "/other.img" })).toMatchObject({ is: "lacks" });
  expect(await probe({ root: "/db.img", source: "nas:/vms" })).toMatchObject({ is: "lacks" });
});

it.each([
  [["b", "a:24008"], "gluster server a:24008,b:24007"],
  [["fd00::1:24008"], "gluster server fd00::1:24008"],
  [["fd00::10"], "gluster server fd00::10:24007"],
  [["/run/glusterd.socket"], undefined],
])("names the store of the servers %j as %s", (servers, name) => {
  expect(serverStore.store(onServers("gluster", ...servers))).toBe(name);
});

it("a network disk responds while one of its servers accepts connections", async () => {
  const servers = [0, 1].map(() => createServer((socket) => socket.on("error", () => {})).listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const location = onServers("gluster", ...servers.map((each) => `127.0.0.1:${(each.address() as AddressInfo).port}`));
  const states = [];
  for (const server of servers) {
    await once(server.close(), "close");
    states.push(await serverStore.probe(location, host));
  }
  expect(states).toEqual([{ is: "responds" }, { is: "hangs", why: expect.stringContaining("ECONNREFUSED") }]);
});

it("a probe that finishes after its deadline provides the result of the next call", async () => {
  const directory = testDirectory();
  const path = join(directory, "pipe");
  await runTool(["mkfifo", path]);
  const probe = { key: path, path, command: ["cat", path] } as const;
  expect(await probeByCommand(probe, 10)).toEqual({ is: "hangs", why: `${path} does not respond` });
  await writeFile(path, "");
  expect(await probeByCommand(probe, 60_000)).toEqual({ is: "responds" });
});

it("a probe whose program is missing reports unknown", async () => {
  const state = await probeByCommand({ key: "none", path: "/nas", command: ["/nonexistent/stat"] }, 60_000);
  expect(state).toEqual({ is: "unknown", why: "/nas: /nonexistent/stat cannot be run (ENOENT)" });
});
