/** Runs inside a host, and prints what Berth says there about each definition in a JSON file. */
import { readFileSync } from "node:fs";
import { poolVolumes } from "@berth/drivers/driver-table";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { diskHost } from "@berth/storage";
import { libvirtHostFit } from "../../../packages/drivers/src/libvirt/libvirt-host-fit.ts";
import { openLibvirtMover } from "../../../packages/drivers/src/libvirt/migration/libvirt-mover.ts";

const uri = "qemu:///system";
const [fit, pools, mover] = [libvirtHostFit(uri), poolVolumes(defaultConfig), await openLibvirtMover(uri, "")];
await pools.refresh();
const definitions: { xml: string; liveXml?: string }[] = JSON.parse(readFileSync(process.argv[2] ?? "", "utf8"));
const verdicts = [];
for (const { xml, liveXml } of definitions) {
  const context = { disks: diskHost(pools.resolver), promisedNetworks: new Set<string>() };
  const [start] = (await fit.shortfalls(fit.requirementsOf(xml), context)).values();
  const migration = start ?? (liveXml === undefined ? undefined : await mover.destinationObstacle(liveXml));
  verdicts.push({ start: start?.why, migration: migration?.why });
}
console.log(JSON.stringify(verdicts));
pools.close();
await mover.close();
