/** Failures that a real Xen cannot produce on demand, in Xen 4.17's output format. `npm run xen` tests a real Xen. */
import { describe, expect, test } from "vitest";
import type { Hypervisor } from "../../src/hypervisor.ts";
import { openContainerFenceDriver } from "../../src/lxc/container-fence-driver.ts";
import { XenFenceDriver } from "../../src/xen/xen-fence-driver.ts";
import { guestMemory, XenHypervisor } from "../../src/xen/xen-hypervisor.ts";
import { type RunXl, readDomainList, Xl } from "../../src/xen/xl.ts";

const uuid = "d9d04c94-23a8-44c3-8381-d1aa4ffafae1";
const line = (name: string, id: number, flags: string) =>
  `${name.padEnd(40)}     ${id}    32     1     ${flags}       0.0 ${uuid}        -                -\n`;
const list = (...lines: readonly string[]) =>
  `Name ID Mem VCPUs\tState\tTime(s) UUID Reason-Code\tSecurity Label\n${line("Domain-0", 0, "r-----")}${lines.join("")}`;
const printed = (out: string) => ({ failed: false, out, stderr: "" });

describe("the xl domain list", () => {
  test("has each guest with its state, but neither dom0 nor dying guests", () => {
    const text = list(
      line("web 1 2", 1, "-b----"),
      line("7", 2, "--p---"),
      line("c", 3, "---sc-"),
      line("(null)", 4, "--p--d"),
    );
    const read = readDomainList(text).map(({ id, name, state }) => `${id}: ${name}: ${state}`);
    expect(read).toEqual(["1: web 1 2: running", "2: 7: paused", "3: c: ended"]);
  });

  test.each(["", list("web1 in another form\n")])(
    "is rejected if it cannot be parsed, instead of being read as empty: %#",
    (text) => {
      expect(() => readDomainList(text)).toThrow("cannot read");
    },
  );

  test("is shared by callers that arrive before xl starts, but not by later ones", async () => {
    let runs = 0;
    const begun = Promise.withResolvers<void>();
    const run: RunXl = async () => {
      runs += 1;
      begun.resolve();
      return printed(list(line("web1", runs, "-b----")));
    };
    const xl = new Xl({ run });
    const early = [xl.domains(), xl.domains()];
    await begun.promise;
    expect((await Promise.all([...early, xl.domains()])).map(([domain]) => domain?.id)).toEqual([1, 1, 2]);
  });
});

test("memory that dom0 can spare counts as free unless dom0_mem is set", () => {
  const guests = readDomainList(list(line("web1", 1, "-b----")));
  const memory = (commandLine: string) =>
    guestMemory(`free_memory   : 1\nxen_commandline   : ${commandLine}\n`, guests, 5000);
  expect(memory("dom0_mem=1G")).toEqual({ freeKib: 1024, totalKib: 1024 + 32_768 });
  expect(memory("placeholder")).toEqual({ freeKib: 6024, totalKib: 6024 + 32_768 });
});

describe("a guest that libvirt reports as off and whose state Xen cannot report", () => {
  const libvirt = { observe: async () => ({ domains: [{ name: "web1", uuid, state: "shutoff" }], networks: [] }) };

  test.each([
    ["fails", { failed: true, out: "", stderr: "cannot init xl context" }],
    ["prints nothing", printed("")],
    ["prints a partial list", printed(list("web1    1    32\n"))],
  ])("fails each poll while xl %s, and is reported as running once xl recovers", async (_how, fault) => {
    let response = fault;
    const run: RunXl = async ([subcommand]) => (subcommand === "list" ? response : printed("free_memory   : 1\n"));
    const hypervisor = new XenHypervisor({ libvirt: libvirt as unknown as Hypervisor, xl: new Xl({ run }) });
    for (const options of [{}, { brief: true }, { skipMonitor: true }, { sizes: true }])
      await expect(hypervisor.observe(options)).rejects.toMatchObject({ code: "OPERATION_FAILED" });
    response = printed(list(line("web1", 1, "r-----")));
    expect((await hypervisor.observe()).domains).toMatchObject([{ name: "web1", state: "running" }]);
  });
});

describe("the Xen fence driver", () => {
  const web1 = { guest: "web1", uuid };
  const driverWith = (run: RunXl) =>
    new XenFenceDriver({ rest: openContainerFenceDriver({ cgroupRoot: "/no/groups" }), xl: new Xl({ run }) });
  const refusing = (failed: boolean) =>
    driverWith(async ([subcommand]) =>
      subcommand === "list"
        ? printed(list(line("web1", 1, "r-----")))
        : { failed, out: "", stderr: "libxl: error: no" },
    );

  test("reports guests as unknown and itself as degraded while xl fails", async () => {
    const driver = driverWith(async () => ({ failed: true, out: "", stderr: "cannot init xl context" }));
    expect(await driver.poll([web1])).toEqual([{ guest: "web1", state: "unknown" }]);
    expect(driver.degraded).toEqual([expect.stringContaining("cannot init xl context")]);
  });

  test("detects a failed pause although xl exits with 0", async () => {
    expect(await refusing(false).suspend(web1)).toBe("failed");
  });

  test("reports a failed kill at the next kill call", async () => {
    const driver = refusing(true);
    await expect.poll(() => driver.kill(web1, undefined)).toBe("failed");
  });
});
