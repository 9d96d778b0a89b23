/** A recording host with one guest, which runs or has been stopped there. */
import type { FoundDisk } from "../../src/disks.ts";
import { domainXml, recordingHost } from "./recording-host.ts";

export const file = (id: string, modifiedMs = 1, mount = "/vm"): FoundDisk => ({
  status: { is: "present" },
  shared: false,
  ids: [id],
  mount,
  stamp: { bytes: 9, modifiedMs },
});
export const chain = (disk: string, ...below: string[]) =>
  domainXml({
    disk,
    more: below.reduceRight(
      (rest, path) => `<backingStore type="file"><source file="${path}"/>${rest}</backingStore>`,
      "",
    ),
  });
export const snapshots = { packed: "two snapshots", revertsTo: [] };
export const noHistory = { packed: "", revertsTo: [] };

export function running(xml = domainXml()) {
  const host = recordingHost();
  const { world } = host;
  for (const name of ["db", "base", "overlay"]) world.files.set(`/vm/${name}`, file(name));
  const use = (next: string) => {
    Object.assign(world, { inactive: next, active: next });
    host.change();
  };
  const tick = () => {
    host.recorder.tick();
    host.change();
    host.advance(200);
  };
  use(xml);
  host.poll();
  return {
    ...host,
    use,
    tick,
    record: () => host.records.get("db1"),
    extension: () => host.records.get("db1")?.extension,
  };
}

export function stopped(xml?: string) {
  const host = running(xml);
  host.world.wanted = "down";
  host.poll("off");
  host.world.view = { owned: false };
  host.tick();
  return host;
}
