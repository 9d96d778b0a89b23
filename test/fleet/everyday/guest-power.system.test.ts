import { afterAll, beforeAll, expect, it } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";

const within = { timeout: 60_000, interval: 500 };
let fleet: Fleet;

const onH2 = (line: string) => berth(fleet.host("h2"), line);
const virsh = (...args: string[]) => fleet.host("h1").libvirtd.virsh(...args);
const terminate = (guest: string) =>
  fleet.host("h1").libvirtd.run("sh", "-ec", `kill $(cat /run/libvirt/qemu/${guest}.pid)`);
const runsAgain = (guest: string, earlierRun: string) =>
  expect
    .poll(
      async () => (await virsh("domstate", guest)) === "running" && (await virsh("domid", guest)) !== earlierRun,
      within,
    )
    .toBe(true);

beforeAll(async () => {
  const guests = [
    { name: "web", host: "h1" },
    { name: "batch", host: "h1", meta: ["on_shutdown=stop"] },
  ];
  fleet = await Fleet.start({ profile: "lan", guests });
  await fleet.calm(["web", "batch"]);
}, 300_000);
afterAll(() => fleet?.stop());

it("resets a guest without restarting its QEMU, and does not count that as a crash", async () => {
  const run = await virsh("domid", "web");
  let events = "";
  const watching = virsh("event", "web", "--event", "reboot", "--timeout", "60").then((text) => (events = text));
  // Retry, because virsh does not signal when it has subscribed to events.
  await expect
    .poll(async () => (await onH2("reboot web --force --yes")).code === 0 && events, within)
    .toContain("reboot");
  await watching;
  expect(await virsh("domid", "web")).toBe(run);
  expect(await onH2("reboot web --yes")).toMatchObject({ code: 0 });
  expect((await onH2("events guest/web")).stdout).not.toMatch(/GUEST_CRASHED|FAILED/);
});

it("leaves a guest off after its own shutdown only with on_shutdown=stop, and never after a destroy", async () => {
  const runs = { web: await virsh("domid", "web"), batch: await virsh("domid", "batch") };
  await virsh("destroy", "batch");
  await runsAgain("batch", runs.batch);

  await Promise.all([terminate("web"), terminate("batch")]);
  await expect.poll(async () => (await onH2("explain batch")).stdout, within).toContain("the guest itself");
  await runsAgain("web", runs.web);
  expect(await virsh("domstate", "batch")).toBe("shut off");

  expect(await onH2("start batch")).toMatchObject({ code: 0 });
  expect(await virsh("domstate", "batch")).toBe("running");
});
