import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { diskHost } from "@berth/storage";
import type { Connection } from "node-libvirt";
import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import type { FitContext } from "../../src/host-fit.ts";
import { findShortfalls, libvirtHostFit } from "../../src/libvirt/libvirt-host-fit.ts";
import { writeSeedImage } from "../../src/libvirt/seed-image.ts";

let directory = "";
beforeEach(() => {
  directory = testDirectory();
  vi.stubEnv("PATH", directory);
  onTestFinished(() => {
    vi.unstubAllEnvs();
  });
});

it("names the package if no tool is installed, and leaves no file", async () => {
  await expect(writeSeedImage(join(directory, "a.iso"), { "user-data": "" })).rejects.toThrow("package xorriso");
  expect(readdirSync(directory)).toEqual([]);
});

it("falls back to genisoimage, and gives the image a fixed size and a mode that only its owner can read", async () => {
  writeFileSync(join(directory, "genisoimage"), '#!/bin/sh\numask 077; echo short > "$3"\n', { mode: 0o755 });
  await writeSeedImage(join(directory, "a.iso"), { "user-data": "" });
  expect(statSync(join(directory, "a.iso"))).toMatchObject({ size: 1024 ** 2, mode: 0o100600 });
});

it("reports the missing tool before a guest with a seed is claimed or migrated", async () => {
  const disk = "<disk type='file'><source file='/run/libvirt/berth/seeds/a.iso'/><readonly/></disk>";
  const needed = libvirtHostFit("")
    .requirementsOf(`<domain><devices>${disk}</devices></domain>`)
    .filter(({ kind }) => kind !== "machine");
  const context: FitContext = { disks: diskHost(), promisedNetworks: new Set() };
  const reasons = async () => [...(await findShortfalls({} as Connection, needed, context)).values()];
  expect(await reasons()).toMatchObject([{ why: expect.stringContaining("xorriso") }]);
  writeFileSync(join(directory, "genisoimage"), "");
  expect(await reasons()).toEqual([]);
});
