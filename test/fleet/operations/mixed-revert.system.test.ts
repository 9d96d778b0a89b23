/** h1 loses power in the middle of two reverts. The other hosts run release 0.3.0, which knows no jobs. */
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { installReleasedCheckout, releases } from "../../support/released-checkout.ts";
import { diskSite, diskXml, soon } from "../disks/site.ts";
import { Gate } from "../jobs/gate.ts";

const checkout = installReleasedCheckout(releases.unpinned);
const guests = [
  { name: "memory", devices: diskXml("memory.qcow2"), index: 0 },
  { name: "plain", devices: diskXml("plain.raw"), index: 1 },
];
const images = "truncate -s 4M plain.raw; qemu-img create -f qcow2 memory.qcow2 4M";
const { fleet, on, run, write, runs } = diskSite(3, guests, images, {}, { checkout });

test("an old host starts no half-reverted guest, and the revert ends when its host returns", async () => {
  const [h1, path] = [fleet().host("h1"), `${fleet().folder}/gate`];
  const gate = new Gate(path);
  onTestFinished(() => gate.close());
  const preload = `NODE_OPTIONS=--import=${join(import.meta.dirname, "../jobs/preload.ts")}`;
  h1.wrapperOf = (daemon) => (daemon === "agent" ? ["env", preload, `TEST_GATE=${path}`] : undefined);
  await h1.upgradeAgent();
  await expect.poll(() => h1.isReady(["h1", "h2", "h3"]), soon).toBe(true);
  const traces = [];
  for (const { name, index } of guests) {
    await runs(name);
    await write(name, 1);
    await run(`snapshot create ${name} before`);
    await write(name, 9);
    // After its second report, the revert may change the disks.
    const trace = gate.trace(name, { index, step: "", moment: "during", count: 2 });
    run(`snapshot revert ${name} before --yes`).catch(() => {});
    await expect.poll(() => trace.isHeld, soon).toBe(true);
    traces.push(trace);
  }
  await h1.powerCut();

  const old = (line: string) => on("h2").sh(`${checkout}/packages/cli/bin/berth.js ${line}`);
  const running = () => Promise.all(["h2", "h3"].map((host) => on(host).sh("virsh list --name")));
  await old("start plain --no-wait");
  await expect.poll(() => old("explain memory"), soon).toMatch(/overlay/);
  await expect.poll(() => old("explain plain"), soon).toMatch(/missing|does not exist/);
  expect(await running()).toEqual(["", ""]);

  for (const trace of traces) trace.runTo(undefined);
  await h1.boot();
  for (const { name } of guests)
    await vi.waitFor(
      async () => {
        const [{ host, state }] = JSON.parse(await run(`get guests ${name} -o json`)).items;
        expect(state, await run("get jobs")).toBe("running");
        expect(await on(host).contents(name)).toBe("01 00");
      },
      { timeout: 90_000, interval: 2_000 },
    );
}, 400_000);
