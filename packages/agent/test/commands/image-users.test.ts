import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { localImageUsers } from "../../src/commands/shared/image-users.ts";

/** Asks who uses a base image, while `script` runs in place of the program that reads its overlay's header. */
function usersOfBase(script: string) {
  const directory = testDirectory();
  const [base, overlay] = [`${directory}/base`, `${directory}/overlay`];
  const header = Buffer.alloc(4096);
  header.write("QFI\xfb", "latin1");
  header.writeBigUInt64BE(512n, 8);
  header.writeUInt32BE(header.write(base, 512), 16);
  writeFileSync(base, "");
  writeFileSync(overlay, header);

  const head = execFileSync("sh", ["-c", "command -v head"], { encoding: "utf8" }).trim();
  const wrapper = `#!/bin/sh\ncd ${directory}\nread_header() { ${head} "$@"; }\n${script}\n`;
  writeFileSync(`${directory}/head`, wrapper, { mode: 0o755 });
  vi.stubEnv("PATH", `${directory}:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());

  const xml = `<domain><name>shop</name><devices>
    <disk type='file'><source file='${overlay}'/><target dev='vda'/></disk></devices></domain>`;
  const deps = {
    home: { self: "h1" },
    config: { volumeDir: directory },
    domains: { isReachable: true, byName: new Map([["shop", {}]]) },
    hypervisors: {
      hasMemory: () => true,
      of: () => ({ domainXml: () => ({ texts: new Map([["shop", xml]]), refused: new Map() }) }),
    },
    records: { guests: [] },
    startCheck: { recordOf: () => undefined },
    backups: { formerGuest: () => undefined, idOf: () => undefined },
    policy: { inForce: { generation: 1, promises: [], guarded: [] } },
  };
  const users = localImageUsers(deps as never, "other", [{ path: base, shared: false, ids: [] }]);
  return users.then((found) => found.map(({ guest }) => guest));
}

test("a guest uses the base of an image that another job replaces while it is read", async () => {
  const replace = 'mv overlay former; read_header "$@"; cp former overlay';
  expect(await usersOfBase(`if [ -e former ]; then read_header "$@"; else ${replace}; fi`)).toEqual(["shop"]);
});

test("an image that another job deletes while it is read has no base", async () => {
  expect(await usersOfBase('rm -f overlay; read_header "$@"')).toEqual([]);
});

test("an image that stays unreadable may have any base, so the host refuses to answer", async () => {
  await expect(usersOfBase("echo Input/output error >&2")).rejects.toThrow(/overlay of shop cannot be read/);
});

test("a host without a policy promises no image, but one whose policy has errors refuses to answer", async () => {
  const directory = testDirectory();
  const deps = {
    home: { self: "h1" },
    config: { stateDir: directory, policyPath: `${directory}/promises.cf` },
    domains: { isReachable: true, byName: new Map() },
    records: { guests: [] },
    startCheck: { recordOf: () => undefined },
    backups: { formerGuest: () => undefined, idOf: () => undefined },
    policy: { inForce: { generation: 0, bad: true, promises: [], guarded: [] } },
  };
  const ask = () => localImageUsers(deps as never, "other", [{ path: `${directory}/disk`, shared: false, ids: [] }]);
  expect(await ask()).toEqual([]);
  writeFileSync(deps.config.policyPath, "bundle");
  await expect(ask()).rejects.toThrow("its policy cannot be loaded");
});

test("a host reads several domains at once, and always uses their present definitions", async () => {
  const directory = testDirectory();
  const names = Array.from({ length: 10 }, (_, index) => `web${index}`);
  const files = new Map(names.map((name) => [name, `${directory}/${name}`]));
  const reads = { now: 0, most: 0 };
  const domainXml = async ([name = ""]: readonly string[]) => {
    reads.now += 1;
    reads.most = Math.max(reads.most, reads.now);
    await new Promise(setImmediate);
    reads.now -= 1;
    const disk = `<disk type='file'><source file='${files.get(name)}'/><target dev='vda'/></disk>`;
    return { texts: new Map([[name, `<domain><devices>${disk}</devices></domain>`]]), refused: new Map() };
  };
  const deps = {
    home: { self: "h1" },
    domains: { isReachable: true, byName: files },
    hypervisors: { hasMemory: () => true, of: () => ({ domainXml }) },
    records: { guests: [] },
    backups: { formerGuest: () => undefined, idOf: () => undefined },
    policy: { inForce: { generation: 1, promises: [], guarded: [] } },
  };
  const path = `${directory}/wanted`;
  const ask = () => localImageUsers(deps as never, "other", [{ path, shared: false, ids: [] }]);
  expect(await ask()).toEqual([]);
  files.set("web9", path);
  expect(await ask()).toEqual([{ path, guest: "web9" }]);
  expect(reads.most).toBe(4);
});
