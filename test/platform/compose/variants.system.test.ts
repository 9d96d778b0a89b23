/**
 * Other images and fleets of docker-compose.yml. It runs alone, because two engines cannot share the cached images.
 * @module-tag exclusive
 */
import { execFile } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { join, relative } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { buildDebianPackage, otherRelease } from "../../support/debian-package.ts";
import { launcherIn } from "../../support/launcher.ts";
import {
  accelerator,
  checkout,
  countsVoters,
  environment,
  guests,
  registers,
  run,
  script,
  useEngine,
  useFleet,
} from "./set-up.ts";

useEngine();

describe("the nodes' image", () => {
  const image = "berth-test-given";
  const build = (file: string) =>
    promisify(execFile)(script, ["build"], { env: { ...environment, BERTH_IMAGE: image, BERTH_PACKAGE: file } });
  const runIn = (name: string, program: string, ...args: readonly string[]) => {
    const isolation = [
      "--rm",
      "--network=none",
      "--security-opt=seccomp=unconfined",
      "--security-opt=apparmor=unconfined",
    ];
    return run("docker", "run", ...isolation, `--entrypoint=${program}`, name, ...args);
  };

  it("contains the Debian package, either built from the checkout or given as a file", async () => {
    // The file must be in the checkout, which is the build context.
    using directory = mkdtempDisposableSync(join(checkout, ".package-"));
    const given = join(directory.path, "given.deb");
    otherRelease(buildDebianPackage(directory.path), given, { version: "0.6.0+given" });
    await build(relative(checkout, given));
    expect(await runIn(image, "dpkg-query", "-W", "berth")).toBe("berth\t0.6.0+given\n");
    const { stdout: here } = await promisify(execFile)(launcherIn(checkout), ["--version"]);
    for (const name of [image, "berth-test-node"]) {
      expect((await runIn(name, "berth", "--version")).replace(".dirty", "")).toBe(here.replace(".dirty", ""));
    }
    await run("docker", "rmi", image);
  }, 900_000);

  it("fails to build if the given package file is missing", async () => {
    await expect(build("absent.deb")).rejects.toThrow("there is no file absent.deb");
  }, 300_000);
});

describe("two hosts and a witness, without /dev/kvm in the containers", () => {
  const fleet = useFleet(["h1", "h2"], { options: ["--witness"], environment: { BERTH_WITHOUT_KVM: "yes" } });

  it("start with one command, with three voters and no guest or libvirtd on the witness", async () => {
    await fleet().settled();
    expect(await fleet().compose("exec", "w", "berth", "status", "-o", "json")).toMatch(/"voters_total": 3/);
    expect(await fleet().compose("watch", "--once")).toMatch(/^w {2}no guest$/m);
    await expect(fleet().compose("exec", "w", "pgrep", "libvirtd")).rejects.toThrow();
  }, 120_000);

  it("run their guests under emulation and log that", async () => {
    const owner = await fleet().ownerOf("web1");
    await expect(fleet().compose("exec", owner, "test", "-e", "/dev/kvm")).rejects.toThrow();
    expect(await accelerator(fleet(), owner)).toBe("tcg");
    expect(await registers(fleet(), owner)).toContain("HLT=1");
    expect(await fleet().compose("logs", owner)).toContain("emulates");
  }, 120_000);

  it("leave their guests undisturbed while the witness is partitioned", async () => {
    const owners = await Promise.all(guests.map((guest) => fleet().ownerOf(guest)));
    const before = fleet().changes;
    await fleet().compose("partition", "w");
    await fleet().until("h1 counts two voters", 90_000, () => countsVoters(fleet(), 2));
    expect(await Promise.all(guests.map((guest) => fleet().ownerOf(guest)))).toEqual(owners);
    expect(fleet().changes).toBe(before);
    await fleet().compose("heal");
    await fleet().until("h1 counts three voters", 90_000, () => countsVoters(fleet(), 3));
  }, 240_000);

  it("run every guest on the remaining host when one host loses power", async () => {
    const victim = await fleet().ownerOf("web1");
    const rest = fleet().hypervisors.filter((node) => node !== victim);
    await fleet().kill(victim);
    await fleet().settled(rest);
    expect(await registers(fleet(), await fleet().ownerOf("web1"))).toContain("HLT=1");
    await fleet().powerOn(victim);
    await fleet().settled();
    expect(fleet().overlaps()).toEqual([]);
  }, 240_000);
});
