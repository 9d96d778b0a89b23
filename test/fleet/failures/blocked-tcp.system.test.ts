import { expect, it, onTestFinished } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { type FleetHost, launcher } from "../../support/fleet/fleet-host.ts";
import { overlapMs } from "../../support/fleet/run-record.ts";

const waitOptions = { timeout: 40_000, interval: 500 };
const dropTcp = [
  "add table inet wall",
  "add chain inet wall in { type filter hook input priority 0; }",
  "add rule inet wall in tcp dport 7946 drop",
  "add rule inet wall in tcp sport 7946 drop",
].join("; ");

it("a host without TCP keeps its guest, and can be confirmed dead only once it is off", {
  timeout: 300_000,
}, async () => {
  const fleet = await Fleet.start({ profile: "lan", guests: [{ name: "web" }] });
  onTestFinished(() => fleet.stop());
  const berth = (host: FleetHost, line: string) =>
    host.libvirtd.run(launcher, ...line.split(" ")).then(
      ({ stdout, stderr }) => `${stdout}${stderr}`,
      ({ stdout, stderr }) => `${stdout}${stderr}`,
    );
  const owner = await fleet.ownerOf("web");
  const other = fleet.host(owner.name === "h1" ? "h2" : "h1");
  const confirm = (dead: string) => `confirm-dead ${dead} --i-have-fenced ${dead} --operator ann --yes`;

  await owner.libvirtd.run("nft", dropTcp);
  const disconnected = `${owner.name} keeps its lease, but has no peer connection`;
  for (const host of [other, owner])
    await expect.poll(() => berth(host, "status"), waitOptions).toContain(disconnected);
  expect(await berth(other, "status")).not.toContain("failing over");
  const takeover = `takeover web --from ${owner.name} --i-have-fenced ${owner.name} --operator ann --yes`;
  for (const line of [confirm(owner.name), takeover])
    expect(await berth(other, line)).toMatch(/keeps its lease over UDP at h\d.*REFUSED/);
  // The second voter's announcement may arrive later.
  await expect.poll(() => berth(other, takeover), waitOptions).toMatch(/over UDP at h\d, h\d.*REFUSED/);
  // The owner is a voter too, and may by now be extending the lease of the host that it no longer reaches.
  expect(await berth(owner, confirm(other.name))).toMatch(/(cannot tell whether|it is not dead).*REFUSED/);
  expect((await fleet.ownerOf("web")).name).toBe(owner.name);

  await owner.powerCut();
  await expect.poll(() => berth(other, confirm(owner.name)), waitOptions).toContain("ann confirms");
  const record = await fleet.settled(["web"], { withinMs: 60_000 });
  expect(overlapMs(record.spans)).toBe(0);
});
