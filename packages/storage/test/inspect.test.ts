import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  linkSync,
  mkdirSync,
  readdirSync,
  renameSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import {
  diskHost,
  type InspectedDisk,
  inspectDisks,
  isSameDisk,
  isSameEntry,
  newerOverlays,
  realPath,
  statPaths,
} from "../src/index.ts";
import { parseMounts } from "../src/mounts.ts";
import { runProbe } from "../src/probe-process.ts";

const directory = suiteDirectory();
const at = (name: string) => join(directory, name);

function mounted(type: string, source = "/dev/sda") {
  return {
    ...diskHost(),
    mounts: parseMounts(`1 0 8:0 / / rw - ext4 /dev/sdz rw\n2 1 8:1 / ${directory} rw - ${type} ${source} rw`),
  };
}

async function inspect(name: string, host = mounted("ext4"), self = "h1"): Promise<InspectedDisk> {
  const [disk] = await inspectDisks([{ type: "file", place: at(name), servers: [] }], host, self);
  return disk ?? expect.fail();
}

it("distinguishes present, missing and unreadable paths, even with unusual names", async () => {
  const odd = "-a: b'\nc";
  writeFileSync(at(odd), "");
  symlinkSync("loop", at("loop"));
  const names = ["gone\nx", odd, "loop", `${odd}/below`];
  const statuses = await statPaths(names.map(at), diskHost());
  expect(names.map((name) => statuses.get(at(name))?.is)).toEqual(["missing", "present", "unknown", "missing"]);
});

it("times out on a hanging mount, starts no second process there, and recovers when the mount does", async () => {
  execFileSync("mkfifo", [at("fifo")]);
  expect(await runProbe("/hung", ["cat", at("fifo")], 50)).toBeUndefined();
  expect(await runProbe("/hung", ["true"])).toBeUndefined();
  expect(await runProbe("/other", ["true"])).toBeDefined();
  await writeFile(at("fifo"), "");
  await expect.poll(() => runProbe("/hung", ["true"])).toBeDefined();
});

describe("a disk", () => {
  it("keeps its identity when written to, but not when replaced by a copy", async () => {
    writeFileSync(at("local"), "a");
    const before = await inspect("local");
    writeFileSync(at("local"), "bb");
    expect(isSameDisk(before, await inspect("local"))).toBe(true);
    copyFileSync(at("local"), at("copy"));
    renameSync(at("copy"), at("local"));
    expect(isSameDisk(before, await inspect("local"))).toBe(false);
  });

  it("on NFS has the same identity on clients and server, but not under another export or an unmounted share", async () => {
    writeFileSync(at("shared"), "");
    const client = await inspect("shared", mounted("nfs4", "nas:/vm"));
    expect(isSameDisk(client, await inspect("shared", mounted("nfs4", "nas:/vm/"), "h2"))).toBe(true);
    expect(isSameDisk(client, await inspect("shared", mounted("xfs"), "nas"))).toBe(true);
    expect(isSameDisk(client, await inspect("shared", mounted("nfs4", "backup:/vm"), "h2"))).toBe(false);
    writeFileSync(at("under"), "");
    renameSync(at("under"), at("shared"));
    expect(isSameDisk(client, await inspect("shared", mounted("ext4"), "h2"))).toBe(false);
  });
});

it("finds the overlays that were written after their backing image, by any path to it", async () => {
  const image = (name: string, backing: string | undefined, writtenAt: number) => {
    const header = Buffer.alloc(65_536);
    header.write("QFI\xfb", "latin1");
    if (backing !== undefined) {
      header.writeBigUInt64BE(512n, 8);
      header.writeUInt32BE(header.write(backing, 512), 16);
    }
    writeFileSync(at(name), header);
    utimesSync(at(name), writtenAt, writtenAt);
  };
  image("base", undefined, 100);
  image("merged", at("base"), 50);
  image("other", at("elsewhere"), 200);
  image("absolute", at("base"), 200);
  image("relative", "base", 200);
  image("dotted", "./base", 200);
  symlinkSync("base", at("link"));
  linkSync(at("base"), at("hard"));
  image("on-link", "link", 200);
  image("on-hard", at("hard"), 200);
  image("on-other", "merged", 200);
  for (const name of ["base", "link", "hard"]) {
    const found = await newerOverlays(at(name), diskHost(), new Set());
    expect(found?.toSorted()).toEqual(["absolute", "dotted", "on-hard", "on-link", "relative"].map(at));
  }
  expect([await realPath(at("link"), diskHost()), await realPath(at("gone"), diskHost())]).toEqual([
    at("base"),
    undefined,
  ]);
});

it("passes a probe's words and output unchanged, and takes no failed start or signal for an answer", async () => {
  const word = "it's $(false) `x` \\ *\n\"ä";
  expect(String((await runProbe("/", ["printf", "%s", word]))?.stdout)).toBe(word);
  expect((await runProbe("/", ["head", "-c", "300000", "/dev/zero"]))?.stdout.equals(Buffer.alloc(300_000))).toBe(true);
  for (const script of ["exec no-such-program", "kill $$", "kill -9 $PPID", "\0"])
    expect(await runProbe("/", ["sh", "-c", script]), script).toBeUndefined();
  expect(await runProbe("/", ["sh", "-c", "cat; echo why >&2; exit 1"])).toEqual({
    stdout: Buffer.alloc(0),
    stderr: "why\n",
  });
});

it("tells a second path to a directory entry from a file of the same name and inode elsewhere, and leaves nothing", async () => {
  for (const name of ["one", "two"]) mkdirSync(at(name));
  writeFileSync(at("one/disk"), "");
  writeFileSync(at("one/beside"), "");
  linkSync(at("one/disk"), at("two/disk"));
  symlinkSync(at("one"), at("again"));
  const others = ["again/disk", "two/disk", "again/beside", "again/gone"];
  const results = await Promise.all(others.map((name) => isSameEntry(at("one/disk"), at(name), diskHost())));
  expect(results).toEqual([true, false, false, undefined]);
  expect(readdirSync(at("one")).toSorted()).toEqual(["beside", "disk"]);
});
