/** What a request may say about a network interface. */
import * as z from "zod";

export const vlanId = z.int().min(1).max(4094);

/** libvirt refuses a multicast address, and gives the host's side of an interface the first byte fe. */
export const macAddress = z
  .string()
  .toLowerCase()
  .regex(
    /^(?!fe|(?:00:){5}00)[\da-f][02468ace](?::[\da-f]{2}){5}$/,
    "must be a unicast MAC address that does not begin with fe",
  );

export const interfaceFields = {
  mac: macAddress.optional().describe("The MAC address of the interface. By default, Berth chooses one."),
  vlan: vlanId.optional().describe("The VLAN of the interface."),
};
