/**
 * Disks of 3 TiB, of which only the beginning and one small part beyond 2 TiB store data.
 * @module-tag exclusive
 */
import { beforeAll, expect, it } from "vitest";
import { checkData, settle, timeFailover } from "../scenarios/scenarios.ts";
import type { Host } from "../scenarios/writing-guest.ts";
import { hole, linear, linkedHosts, soon, useMirroredSite } from "./drbd-site.ts";

const tebibyteMib = 2 ** 20;
/** DRBD's bitmap takes 32 MiB for each TiB, and must lie in the beginning. */
const beginningMib = 200;
/** A 32-bit count of sectors ends at 2 TiB. */
const farMib = 2 * tebibyteMib + 1024;
const grownMib = farMib + 1024;
const rateMib = 4;

const site = useMirroredSite(
  {
    sdb: [
      ...linear(1, beginningMib),
      ...hole(farMib - beginningMib),
      ...linear(1 + beginningMib, 1),
      ...hole(3 * tebibyteMib - farMib - 1),
    ],
  },
  beginningMib + 2,
);
const { berth, failing, job } = site;
let name = "";

const sizes = () => site.onBoth(`blockdev --getsize64 /dev/vg0/${name}`);
const freeMib = async () => (await site.onBoth("vgs --noheadings --units m --nosuffix -o vg_free vg0")).map(Number);

async function setRate(option: string): Promise<void> {
  await berth("pool remove main");
  await berth(`pool add main drbd:vg0 ${linkedHosts} ${option}`);
}

/** Cancels the command once its job shows that it needs days. */
async function cancelWhileSlow(line: string): Promise<void> {
  const command = failing(line);
  // A comparison reads the part that the guest writes several times before it can estimate the rest.
  await expect.poll(() => job("running"), { ...soon, timeout: 300_000 }).toMatch(/ 0%, \d+d\w* left/);
  console.log(await job("running"));
  const beganMs = performance.now();
  await site.cancel("running");
  expect(await command).toContain("canceled");
  console.log(`${await command}\nended ${Math.round(performance.now() - beganMs)} ms after the cancellation`);
}

/** Measures in MiB/s how fast the host receives the next 64 MiB, once the agent has set the limit. */
async function resyncRate(host: Host): Promise<number> {
  await expect.poll(() => site.sh(host, `drbdsetup show ${name}`), soon).toMatch(/c-max-rate\s+4096k/);
  const sample = async () => {
    const line = await site.sh(host, "echo $(cut -d ' ' -f 1 /proc/uptime) $(grep -Po 'oos:\\K\\d+' /proc/drbd)");
    const [seconds = 0, kib = 0] = line.split(" ").map(Number);
    return { seconds, mib: kib / 1024 };
  };
  const first = await sample();
  await expect.poll(async () => first.mib - (await sample()).mib, soon).toBeGreaterThan(64);
  const last = await sample();
  const rate = (first.mib - last.mib) / (last.seconds - first.seconds);
  console.log(`${host} receives ${rate.toFixed(2)} MiB/s`);
  return rate;
}

beforeAll(async () => {
  await berth(`pool add main drbd:vg0 ${linkedHosts} --rate ${rateMib}M`);
  await berth("set db --pool main");
  name = await site.volume("db-hda");
});

it("the zeroing of a new volume shows the days that are left, and a cancellation frees its space", async () => {
  expect(await site.ask("get pools")).toMatch(/main .* 3TiB/);
  const before = await freeMib();
  await cancelWhileSlow("attach db --disk 2500G");
  expect(await freeMib()).toEqual(before);
});

it("a canceled growth gives its space back, except for that of the bitmap", async () => {
  const before = await freeMib();
  await cancelWhileSlow("set db --disk 2500G");
  expect(await sizes()).toEqual([String(8 << 20), String(8 << 20)]);
  for (const [index, mib] of (await freeMib()).entries()) expect((before[index] ?? 0) - mib).toBeLessThanOrEqual(80);
  await site.untilInSync(name);
});

it("a volume grows beyond 2 TiB, and shows nothing that the disks had there", async () => {
  const far = `dd if=/dev/mapper/sdb bs=1M skip=${farMib} count=1 iflag=direct status=none | tr -d '\\0' | wc -c`;
  await site.onBoth(`yes | dd of=/dev/mapper/sdb bs=1M seek=${farMib} count=1 iflag=fullblock oflag=direct`);
  expect(await site.onBoth(far)).toEqual(["1048576", "1048576"]);
  await setRate("");
  const output = await berth(`set db --disk ${grownMib}M --timeout 12m`);
  console.log(output);
  expect(output).toMatch(/Zeroing on h1: [1-9]\d?%, about \w+ left/);
  const bytes = String(grownMib * 2 ** 20);
  expect(await sizes()).toEqual([bytes, bytes]);
  expect(await site.sh("h1", "virsh domblkinfo db hda")).toMatch(new RegExp(`Capacity: +${bytes}`));
  expect(await site.onBoth(far)).toEqual(["0", "0"]);
  await site.untilInSync(name);
  await checkData(site.bed, "h1");
});

it("a comparison keeps to the pool's rate, and can be canceled", async () => {
  await setRate(`--rate ${rateMib}M`);
  await cancelWhileSlow("pool verify main");
});

it("the guest fails over, and its former host catches up without a full copy", async () => {
  console.log(`first write ${Math.round(await timeFailover(site.bed, await settle(site.bed)))} ms after the power cut`);
  await site.bed.powerOn("h1");
  await site.untilInSync(name);
});

it("a full resync keeps to the pool's rate and shows the days that are left, also after a reboot", async () => {
  const checkResync = async () => {
    const rate = await resyncRate("h1");
    expect(rate).toBeGreaterThan(0.5 * rateMib);
    expect(rate).toBeLessThan(1.25 * rateMib);
    await expect.poll(() => site.ask("status", "h2"), soon).toMatch(/resyncing, 0% .*about \d+d\w* left/s);
    console.log(await site.ask("status", "h2"));
  };
  await site.sh("h1", `drbdadm invalidate ${name}`);
  await checkResync();
  await site.bed.powerCut("h1");
  await site.bed.powerOn("h1");
  await checkResync();
  await checkData(site.bed, "h2");
});
