import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import type { ImageFormat, ImageLayout } from "@berth/records/image-sizes";
import { beforeAll, describe, expect, test } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { diskHost } from "../src/classify.ts";
import { readImage } from "../src/image-layouts.ts";
import { qcow2Layout } from "../src/qcow2-layout.ts";

const directory = suiteDirectory();
const at = (name: string) => `${directory}/${name}`;
const mebibyte = 2 ** 20;
const whole = { is: "read", virtualBytes: expect.any(Number) };

/** `killed OPTIONS` runs qemu-io's commands with a guest's write cache, and then kills it. */
function sh(script: string): void {
  const killed = `killed() { qemu-io -t writeback "$@" -c 'sigraise 9' || test $? = 137; }`;
  execFileSync("sh", ["-ec", `${killed}\n${script}`], { cwd: directory, stdio: "pipe" });
}

function read(
  name: string,
  { isThorough = true, format = "qcow2" as ImageFormat, bytes = statSync(at(name)).size } = {},
) {
  const { ino, mtimeMs } = statSync(at(name));
  const file = { path: at(name), inode: String(ino), stamp: { bytes, modifiedMs: mtimeMs }, format };
  return readImage(file, isThorough, diskHost()) as Promise<ImageLayout>;
}

beforeAll(() => {
  // Half of the data compresses, and half does not.
  writeFileSync(
    at("data.raw"),
    Buffer.concat([randomBytes(mebibyte), Buffer.from(randomBytes(mebibyte / 2).toString("hex"))]),
  );
});

const converted = (options: string) => `qemu-img convert -O qcow2 ${options} data.raw $f`;
const written = (options: string, size = "4G") =>
  `qemu-img create -f qcow2 ${options} $f ${size}; qemu-io -c 'write 3G 300k' -c 'write 1M 1M' -c 'write 1G 5k' $f`;
const secret = "--object secret,id=key,data=word";
const kinds = {
  empty: "qemu-img create -f qcow2 $f 1T",
  converted: converted(""),
  compressed: converted("-c"),
  "version 2": converted("-o compat=0.10"),
  "small clusters": converted("-o cluster_size=512"),
  "large clusters": converted("-o cluster_size=2M"),
  "narrow refcounts": converted("-o refcount_bits=1,cluster_size=4k"),
  "wide refcounts": converted("-o refcount_bits=64,cluster_size=4k"),
  "preallocated tables": converted("-o preallocation=metadata"),
  "fully preallocated": converted("-o preallocation=falloc"),
  "odd size": "qemu-img create -f qcow2 -o preallocation=metadata $f 1000960",
  written: written(""),
  "lazy refcounts": written("-o lazy_refcounts=on"),
  subclusters: written("-o extended_l2=on"),
  overlay: written("-b data.raw -F raw"),
  grown: `${written("")}; qemu-img resize $f 9T`,
  shrunk: `${written("")}; qemu-img resize --shrink $f 2M`,
  discarded: `${written("")}; qemu-io -d unmap -c 'discard 1G 1M' $f`,
  "trimmed, with a deleted snapshot": `qemu-img create -f qcow2 $f 2G; qemu-io -d unmap -c 'write 1M 1M' -c 'discard 1G 1G' $f
    qemu-img snapshot -c one $f; qemu-img snapshot -d one $f`,
  "trimmed at its end": `qemu-img create -f qcow2 $f 2G
    qemu-io -d unmap -c 'write 1M 1M' -c 'discard 1G 1G' -c 'write 8M 2M' -c flush -c 'discard 8M 2M' $f`,
  "trimmed on storage without holes": `qemu-img create -f qcow2 $f 2G
    qemu-io -d unmap --image-opts driver=qcow2,pass-discard-request=off,file.filename=$f \\
      -c 'write 1M 1M' -c 'discard 1G 1G' -c 'write 8M 2M' -c flush -c 'discard 8M 2M'`,
  snapshots: `${written("")}; qemu-img snapshot -c one $f; qemu-io -c 'write 1M 200k' $f; qemu-img snapshot -c two $f`,
  "data of a snapshot alone": `${written("")}; qemu-img snapshot -c a $f; qemu-img snapshot -c b $f; qemu-img snapshot -c c $f
    qemu-io -c 'write 1M 1M' $f; qemu-img snapshot -d b $f; qemu-img snapshot -c d $f; qemu-img snapshot -a a $f`,
  bitmaps: `${written("")}; qemu-img bitmap --add $f backup; qemu-io -c 'write 1M 4k' $f`,
  // qemu-img fails whenever the kernel has accounted no CPU time to its benchmark of the key derivation.
  encrypted: `for attempt in $(seq 30); do
    qemu-img convert ${secret} -O qcow2 -o encrypt.format=luks,encrypt.key-secret=key,encrypt.iter-time=10 data.raw $f && break
  done`,
};

test.each(Object.entries(kinds))(
  "finds each cut of a qcow2 file that QEMU would notice: %s",
  async (kind, script) => {
    const name = `${kind.replaceAll(" ", "-")}.qcow2`;
    sh(`f=${name}; ${script}`);
    for (const isThorough of [false, true]) expect(await read(name, { isThorough })).not.toHaveProperty("shortfall");
    expect(await read(name)).not.toHaveProperty("isUnfinished");
    const { size } = statSync(at(name));
    const sectors = Array.from({ length: 24 }, (_, step) => 512 * Math.floor((size * step) / 24 / 512));
    const ends = [512, 4096, 65_536, 131_072, 262_144].map((bytes) => size - bytes);
    copyFileSync(at(name), at("cut"));
    for (const length of [...ends, ...sectors, 3, 100].filter((each) => each >= 0).sort((a, b) => b - a)) {
      truncateSync(at("cut"), length);
      const { shortfall } = await read("cut");
      if (shortfall !== undefined) expect(shortfall.neededBytes).toSatisfy((bytes) => bytes > length && bytes <= size);
      // A cut may pass only if it has removed nothing but free space.
      else for (const words of [`check cut`, `compare ${name} cut`]) sh(`qemu-img ${words}`);
    }
  },
  60_000,
);

describe("the file of a killed QEMU", () => {
  test.each(["", "-o lazy_refcounts=on", "-o extended_l2=on"])("lacks nothing (%s)", async (options) => {
    sh(`qemu-img create -f qcow2 ${options} killed 4G; killed killed -c 'write 0 1M' -c flush -c 'write 9M 1M'`);
    expect(await read("killed")).toEqual(whole);
  });

  test("lacks nothing if only refcounts point past its end", async () => {
    // The flush writes the refcounts of a request that has its clusters, but has not written them.
    sh(`qemu-img create -f qcow2 leaked 4G
      killed blkdebug::leaked -c 'write 0 64k' -c 'break write_aio held' -c 'aio_write 1M 4M' -c 'wait_break held' -c flush`);
    const refcounts = readFileSync(at("leaked")).subarray(2 * 65_536);
    expect(refcounts.readUInt16BE(2 * (statSync(at("leaked")).size / 65_536))).toBe(1);
    expect(await read("leaked")).toEqual(whole);
  });

  test.each([
    ["on", true],
    ["off", false],
  ])("with lazy_refcounts=%s, may have lost its last data to a power cut: %s", async (lazy, mayBeUnsynced) => {
    sh(`qemu-img create -f qcow2 -o lazy_refcounts=${lazy} lazy 4G; killed lazy -c 'write 0 1M' -c flush
      truncate -s -128k lazy`);
    expect((await read("lazy")).shortfall).toMatchObject({ mayBeUnsynced });
  });
});

describe("an interrupted qemu-img convert", () => {
  async function interrupt(...options: string[]) {
    sh("rm -f target");
    const tool = spawn("qemu-img", ["convert", "-r", "4M", ...options, "disk.raw", "target"], { cwd: directory });
    const exit = once(tool, "exit");
    await expect
      .poll(() => statSync(at("target"), { throwIfNoEntry: false })?.blocks, { timeout: 20_000 })
      .toBeGreaterThan(2_048);
    tool.kill("SIGINT");
    await exit;
  }

  beforeAll(() => {
    const disk = randomBytes(64 * mebibyte);
    disk.write("EFI PART", 512);
    disk.writeBigUInt64LE(BigInt(disk.length / 512 - 1), 512 + 32);
    writeFileSync(at("disk.raw"), disk);
  });

  test.each([[[]], [["-c"]]])("leaves a qcow2 file that is unfinished (%j)", async (options) => {
    await interrupt("-O", "qcow2", ...options);
    expect(await read("target")).toEqual({ ...whole, isUnfinished: true });
  });

  test("leaves a raw file without the copy of its partition table", async () => {
    await interrupt("-O", "raw");
    expect(await read("target", { format: "raw" })).toEqual({ ...whole, isUnfinished: true });
    for (const name of ["disk.raw", "data.raw"]) expect(await read(name, { format: "raw" })).toEqual(whole);
  });
});

test("a quick check of a suspect file reads a bounded number of tables, and a thorough one all", async () => {
  // The last data belongs to the oldest of 256 L2 tables.
  sh(`qemu-img create -f qcow2 -o cluster_size=4k,preallocation=off many 1G
    for mebibytes in $(seq 0 2 510); do echo "write \${mebibytes}M 4k"; done | qemu-io -t unsafe many
    qemu-io -c 'write 1M 8k' many; truncate -s -4k many`);
  const content = readFileSync(at("many"));
  let ranges = 0;
  const counting = {
    length: content.length,
    read: async (wanted: readonly { offset: number; bytes: number }[]) => {
      ranges += wanted.length;
      return wanted.map(({ offset, bytes }) => content.subarray(offset, offset + bytes));
    },
  };
  expect(await qcow2Layout(counting, false)).toEqual(whole);
  expect(ranges).toBeLessThan(70);
  expect(await read("many")).toHaveProperty("shortfall");
});

test("an outdated length does not make a whole file look short", async () => {
  sh(`f=stale; ${converted("")}`);
  for (const bytes of [0, 196_616, mebibyte]) expect(await read("stale", { bytes })).not.toHaveProperty("shortfall");
});

test("names the backing file with its format, unless QEMU reaches it over the network", async () => {
  sh("qemu-img create -f qcow2 -b data.raw -F raw near; qemu-img create -f qcow2 -u -b rbd:pool/image -F raw far 1M");
  expect(await read("near")).toEqual({
    is: "read",
    virtualBytes: 2 * mebibyte,
    backing: { path: at("data.raw"), format: "raw" },
  });
  expect(await read("far")).toEqual(whole);
});

test("leaves a file of another format to QEMU, and names an external data file", async () => {
  expect(await read("data.raw")).toEqual({ is: "unreadable" });
  sh(`f=external; ${converted("-o data_file=$PWD/external.data")}; qemu-img bitmap --add external backup`);
  expect(await read("external")).toEqual({ ...whole, dataFile: at("external.data") });
});

test("says why a file cannot be read", async () => {
  const file = { path: at("gone"), stamp: { bytes: 1, modifiedMs: 1 }, format: "qcow2" } as const;
  expect(await readImage(file, false, diskHost())).toEqual({ is: "unknown", why: "No such file or directory" });
});
