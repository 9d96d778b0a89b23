import { existsSync, readdirSync } from "node:fs";
import { readAttribute } from "@berth/storage/kernel-files";

/**
 * Returns what tells this machine from a clone of its disk: the firmware's UUID or serial number, or else the lowest
 * permanent MAC address. It is empty if the machine has none of them.
 */
export function machineIdentity(sys = "/sys"): string {
  const firmware =
    readAttribute(`${sys}/class/dmi/id/product_uuid`) || readAttribute(`${sys}/firmware/devicetree/base/serial-number`);
  if (firmware || !existsSync(`${sys}/class/net`)) return firmware ?? "";
  const addresses = readdirSync(`${sys}/class/net`).flatMap((name) => {
    const read = (attribute: string) => readAttribute(`${sys}/class/net/${name}/${attribute}`);
    const isPermanent = existsSync(`${sys}/class/net/${name}/device`) && read("addr_assign_type") === "0";
    return read("bonding_slave/perm_hwaddr") || (isPermanent && read("address")) || [];
  });
  return addresses.sort()[0] ?? "";
}
