import { join } from "node:path";
import { expect, it } from "vitest";
import { Fleet } from "../support/fleet/fleet.ts";
import { addressOf } from "../support/fleet/fleet-host.ts";
import { cephDiskXml, startCeph } from "./ceph-cluster.ts";

const within = { timeout: 120_000, interval: 2_000 };

it("a guest on Ceph keeps its memory through an outage of the network that carries both votes and storage", {
  timeout: 600_000,
}, async () => {
  const edit = (xml: string) => xml.replace(/<disk .*<\/disk>/, cephDiskXml(addressOf(3)));
  const guests = [{ name: "db", host: "h1|h2", disk: "locked", edit }] as const;
  await using fleet = await Fleet.start({ profile: "lan", guests, berth: false });
  const image = await startCeph(fleet.host("h3"), join(fleet.folder, "ceph"));
  await image.defineSecrets(fleet.hosts);
  const lastWrite = async () => (await image.read()).boots.at(-1)?.last ?? 0;
  await fleet.startBerth();
  await fleet.calm(["db"]);
  const owner = await fleet.ownerOf("db");
  await expect.poll(lastWrite, within).toBeGreaterThan(0);

  const names = fleet.hosts.map(({ name }) => name);
  await fleet.partition(names, names);
  await expect.poll(() => owner.deadManLog(), within).toContain("FROZEN db");
  const before = await lastWrite();
  await fleet.heal();

  await expect.poll(lastWrite, within).toBeGreaterThan(before + 5);
  expect((await image.read()).boots).toMatchObject([{ host: owner.name }]);
  expect(owner.deadManLog()).not.toContain("KILLED");
});
