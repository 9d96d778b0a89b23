import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { BerthHost } from "../../../../packages/agent/src/converge/converge.ts";
import { expectQuiet } from "../../../../packages/agent/test/drivers/state-matrix.ts";
import { fleetPolicy, type GuestLine } from "../../../../packages/agent/test/policy/fleet-policy.ts";
import { openContainerFenceDriver } from "../../../../packages/drivers/src/lxc/container-fence-driver.ts";
import { XenFenceDriver } from "../../../../packages/drivers/src/xen/xen-fence-driver.ts";
import { defaultConfig } from "../../../../packages/runtime/src/config/berth-config.ts";
import { ContractGround, stepOf } from "../../../support/drivers/contract-host.ts";
import { inWords } from "../../../support/drivers/domain-words.ts";
import { suiteDirectory } from "../../../support/test-directory.ts";
import type { Shells } from "./shells.ts";
import { xenGuestXml, xenHost, xlOf } from "./xen-host.ts";
import { guestKernel, hostMemory } from "./xen-lab.ts";

const waitOptions = { timeout: 120_000, interval: 1_000 };

/** @param booted returns the booted host; called only while the tests run */
export function describeXenSpecifics(booted: () => { readonly shells: Shells; readonly uri: string }): void {
  describe("Xen-specific behavior", () => {
    const fixture = new ContractGround();
    const directory = suiteDirectory();
    beforeAll(async () => {
      await fixture.open(async () => xenHost(booted().shells, booted().uri));
    });
    afterAll(() => fixture.close());
    const inside = (line: string) => booted().shells.must(line);
    const stateOf = async (name: string) => inWords(await fixture.domainNamed(name));
    const promised = (name: string, env_spec: string, type = "xen"): GuestLine => ({
      name,
      type,
      state: "create",
      resources: { env_spec },
    });

    async function converge(...lines: readonly GuestLine[]) {
      const config = { ...defaultConfig, stateDir: directory, uris: { xen: booted().uri } };
      await using berth = new BerthHost({ config, openHypervisor: () => fixture.host.open() });
      writeFileSync(join(directory, "policy.cf"), fleetPolicy(lines));
      const report = await berth.converge({ files: [join(directory, "policy.cf")], ignoreLocks: true });
      for (const { outcome, reason } of report.promises) expect(outcome, reason).not.toBe("failed");
      expect(report.promises).toHaveLength(lines.length);
      return report;
    }

    test("dom0 is not listed as a guest, and its memory does not count as available for guests", async () => {
      const { domains, memory } = await fixture.hypervisor.observe();
      expect(domains.map(({ name }) => name)).not.toContain("Domain-0");
      expect((memory?.totalKib ?? 0) / 1024 / (hostMemory.memoryMib - hostMemory.dom0Mib)).toBeCloseTo(1, 1);
    });

    test("a guest that handles shutdown requests powers off when asked", async () => {
      await converge(promised("hearing", xenGuestXml("hearing")));
      await fixture.perform({ kind: "shutdown-domain", domain: "hearing", timeoutMs: 120_000, askOnly: true });
      expect(await stateOf("hearing")).toBe("off");
      await fixture.remove("hearing");
    });

    test("the dead-man pauses and kills a guest while libvirtd hangs, and the guest resumes only with a lease", async () => {
      const driver = new XenFenceDriver({
        rest: openContainerFenceDriver({ cgroupRoot: directory }),
        xl: xlOf(booted().shells),
      });
      // `xl` would interpret the name "0" as dom0.
      const named = { guest: "0", uuid: "" };
      const seen = async () => (await driver.poll([named]))[0]?.state;
      const withoutLibvirt = async (work: () => Promise<void>) => {
        await inside("kill -STOP $(cat /run/libvirtd.pid)");
        await work().finally(() => inside("kill -CONT $(cat /run/libvirtd.pid)"));
      };
      await fixture.arrange("0", "running");
      expect(await seen()).toBe("running");
      await withoutLibvirt(async () => expect(await driver.suspend(named)).toBe("done"));
      expect([await seen(), await stateOf("0")]).toEqual(["paused", "paused"]);
      // Add the agent's own pause on top of the dead-man's.
      await fixture.perform({ kind: "suspend-domain", domain: "0" });
      const resume = stepOf({ kind: "resume-domain", domain: "0" });
      let leaseChecks = 0;
      const leaseEnds = () => {
        leaseChecks += 1;
        if (leaseChecks > 1) throw new Error("the lease is over");
      };
      await expect(fixture.hypervisor.perform(resume, undefined, leaseEnds)).rejects.toThrow("the lease is over");
      expect(await seen()).toBe("paused");
      await fixture.hypervisor.perform(resume);
      expect(await seen()).toBe("running");
      await withoutLibvirt(async () => {
        driver.kill(named, undefined);
        await expect.poll(seen, waitOptions).toBe("off");
      });
      await expect.poll(() => stateOf("0"), waitOptions).toBe("off");
      await fixture.remove("0");
    });

    test("a guest created with xl is observed, is not started a second time, and can be paused and destroyed", async () => {
      await inside(`xl create -e /dev/null 'name="stray"' 'kernel="${guestKernel}"' 'extra="deaf"' memory=32`);
      expect(await stateOf("stray")).toBe("running transient");
      const line = { ...promised("stray", xenGuestXml("stray")), state: "suspended" };
      await expect(converge(line)).rejects.toThrow("it was created with xl");
      await fixture.arrange("stray", "off");
      await converge(line);
      expect((await inside("xl list")).match(/^stray .*/gm)).toEqual([expect.stringContaining("p---")]);
      await fixture.remove("stray");
      expect(await stateOf("stray")).toBe("absent");
    });

    test("a changed definition is pending until the next start, and then takes effect", async () => {
      await converge(promised("grown", fixture.host.guestXml("grown")));
      const larger = promised("grown", fixture.host.guestXml("grown").replace(">32<", ">48<"));
      expect((await converge(larger)).promises[0]?.pending).not.toEqual([]);
      await fixture.perform({ kind: "destroy-domain", domain: "grown" });
      await converge(larger);
      expect(await inside("xl list grown")).toMatch(/^grown +\d+ +48 /m);
      expectQuiet(await converge(larger));
      await fixture.remove("grown");
    });

    test("a guest without XML becomes an HVM guest with its disk and network", async () => {
      const sized = { resources: { env_memory: "65536", env_disk: "16" }, interface: { env_network: "wired" } };
      const lines = [
        promised("wired", fixture.host.networkXml("wired"), "xen_net"),
        { name: "sized", type: "xen", state: "suspended", ...sized },
      ];
      // libvirt 9 needs this directory for every network, but creates it only for one with DNS or DHCP.
      await inside("mkdir -p /var/lib/libvirt/dnsmasq");
      await converge(...lines);
      expect(await stateOf("sized")).toBe("paused");
      expect(await inside("ls /sys/class/net/virbr*/brif; xl list -l sized")).toMatch(
        /vif\d+\.0.*"hvm".*sized\.qcow2/s,
      );
      expectQuiet(await converge(...lines));
      await converge(...lines.map((line) => ({ ...line, state: "delete" })));
    });

    test.each(["berth-dead-man", "berth-agent"])(
      "xl can destroy a guest with a disk under the hardening of %s, and the guest starts again",
      async (unit) => {
        const text = readFileSync(join(import.meta.dirname, `../../../../deploy/systemd/${unit}.service`), "utf8");
        const hardening =
          text.slice(text.indexOf("NoNewPrivileges="), text.indexOf("[Install]")).match(/^(?!Exec)\w+=.*/gm) ?? [];
        const disk = `<disk type='file'><driver name='qemu' type='raw'/><source file='/var/lib/${unit}.img'/><target dev='xvda'/></disk>`;
        const line = promised(unit, fixture.host.guestXml(unit).replace("<devices>", `<devices>${disk}`));
        await inside(`mkdir -p /run/libvirt/berth && truncate -s 1M /var/lib/${unit}.img`);
        await converge(line);
        const commands = ["pause", "unpause", "destroy"].map((command) => `xl ${command} ${unit}`).join(" && ");
        expect(
          await inside(`systemd-run -qP --wait ${hardening.map((one) => `-p '${one}'`).join(" ")} sh -c '${commands}'`),
        ).toBe("");
        await expect.poll(() => stateOf(unit), waitOptions).toBe("off");
        await converge(line);
        expectQuiet(await converge(line));
        await fixture.remove(unit);
      },
    );
  });
}
