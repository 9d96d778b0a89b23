/** Compares Berth's verdict about a host with what libvirt does there. A wrong "no" fails like a wrong "yes". */
import { writeFileSync } from "node:fs";
import { connect } from "node-libvirt";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openLibvirtMover } from "../../../packages/drivers/src/libvirt/migration/libvirt-mover.ts";
import { rootOf } from "../../../packages/drivers/src/libvirt/migration/running-disks.ts";
import { refreshPoolsOf } from "../../../packages/drivers/src/libvirt/pool-refresh.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import { virshMigrate } from "../../support/fleet/moving-fleet.ts";
import { withOrdinaryParts } from "../../support/fleet/ordinary-guest.ts";
import { tinyGuestXml } from "../../support/tiny-guest.ts";
import { resources } from "./host-resources.ts";

let fleet: Fleet;
let count = 0;
beforeAll(async () => {
  fleet = await Fleet.start({ hosts: 2, guests: [], berth: false, hook: false });
}, 120_000);
afterAll(() => fleet.stop());

const failureOf = (attempt: Promise<unknown>) => attempt.then(() => undefined, String);

test.each(Object.entries(resources))(
  "the verdicts on a %s agree with libvirt",
  { timeout: 180_000 },
  async (_, build) => {
    const [from, to] = [fleet.host("h1"), fleet.host("h2")];
    await using source = await connect(from.libvirtd.qemuUri());
    await using destination = await connect(to.libvirtd.qemuUri());
    const sample = build({ id: "", number: 0, own: "", shared: "" });
    const cases = [];
    for (const state of [...(sample.present ? ["present"] : []), "missing", ...Object.keys(sample.altered ?? {})]) {
      const id = `case${++count}`;
      const [own, shared] = [`/var/lib/libvirt/${id}`, `${fleet.storage}/${id}`];
      const {
        present,
        missing = ":",
        altered,
        devices = "",
        edit = String,
        ...rest
      } = build({ id, number: count, own, shared });
      const there = state === "missing" ? missing : `${present}; ${altered?.[state] ?? ":"}`;
      await from.libvirtd.run("sh", "-ec", `mkdir ${own} ${shared}; ${rest.shared ?? ":"}; ${present ?? ":"}`);
      await to.libvirtd.run("sh", "-ec", `mkdir ${own}; ${there}`);
      const xml = withOrdinaryParts(edit(tinyGuestXml({ name: id, devices })));
      if (present) await source.domains.create(await source.domains.define(xml));
      const mover = await openLibvirtMover(from.libvirtd.qemuUri(), id);
      cases.push({
        id,
        state,
        xml,
        liveXml: present && (await mover.describe()).xml,
        own: present && (await mover.sourceObstacle())?.why,
      });
      await mover.close();
    }
    writeFileSync(`${fleet.storage}/cases.json`, JSON.stringify(cases));
    const probe = `${import.meta.dirname}/verdict-probe.ts`;
    const verdicts = JSON.parse((await to.libvirtd.run(process.execPath, probe, `${fleet.storage}/cases.json`)).stdout);
    for (const [index, { id, state, xml, liveXml, own }] of cases.entries()) {
      const agree = (what: string, said: string | undefined, seen: string | undefined) =>
        expect
          .soft(said === undefined, `${what}, ${state}: Berth says ${said}, libvirt ${seen}`)
          .toBe(seen === undefined);
      const stop = () =>
        Promise.allSettled(
          [source, destination].map(async ({ domains }) => domains.destroy(await domains.lookupByName(id))),
        );
      // Berth's starts and migrations begin with this step too.
      await refreshPoolsOf(destination, rootOf(xml));
      if (liveXml) agree("migration", own ?? verdicts[index].migration, await failureOf(virshMigrate(from, to, id)));
      await stop();
      const failure = await failureOf(to.libvirtd.run("sh", "-c", 'echo "$0" | virsh create /dev/stdin', xml));
      agree("start", verdicts[index].start, failure);
      if (state === "present" || state === "missing")
        expect.soft(failure === undefined, state).toBe(state === "present");
      await stop();
    }
  },
);
