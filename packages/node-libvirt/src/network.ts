/** Virtual network procedures. Procedure numbers are from libvirt's `src/remote/remote_protocol.x`. */
import { bit, enumeration, flags, int32, intBoolean, nothing, struct, text, uuid, type Value } from "./codec.ts";
import { deregistration } from "./events.ts";
import { listed, listFilter, type Network, networkHandle as network, nullableNetwork } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** libvirt's `virConnectListAllNetworksFlags`. */
const filter = listFilter({
  inactive: bit(0),
  active: bit(1),
  persistent: bit(2),
  transient: bit(3),
  autostart: bit(4),
  noAutostart: bit(5),
});

/** libvirt's `virNetworkUpdateCommand`. */
const updateCommand = enumeration(["none", "modify", "delete", "add-last", "add-first"], "none");

/** libvirt's `virNetworkUpdateSection`. */
const updateSection = enumeration(
  [
    "none",
    "bridge",
    "domain",
    "ip",
    "ip-dhcp-host",
    "ip-dhcp-range",
    "forward",
    "forward-interface",
    "forward-pf",
    "portgroup",
    "dns-host",
    "dns-txt",
    "dns-srv",
  ],
  "none",
);

/** libvirt's `virNetworkUpdateFlags`. */
const impact = flags({ live: bit(0), config: bit(1) });

export const networkProcedures = {
  list: procedure("CONNECT_LIST_ALL_NETWORKS", 283, [filter], listed(network)),
  /** @throws LibvirtError `VIR_ERR_NO_NETWORK` */
  lookupByName: procedure("NETWORK_LOOKUP_BY_NAME", 46, [text], network),
  /** @throws LibvirtError `VIR_ERR_NO_NETWORK` */
  lookupByUuid: procedure("NETWORK_LOOKUP_BY_UUID", 47, [uuid], network),
  /** Returns a network's live XML or, with `inactive`, the XML for its next start. */
  xml: procedure("NETWORK_GET_XML_DESC", 43, [network, flags({ inactive: bit(0) })], text),
  define: procedure("NETWORK_DEFINE_XML", 41, [text], network),
  createXml: procedure("NETWORK_CREATE_XML", 40, [text], network),
  create: procedure("NETWORK_CREATE", 39, [network], nothing),
  destroy: procedure("NETWORK_DESTROY", 42, [network], nothing),
  /**
   * Changes one entry of a section, such as a DHCP host. The numeric argument is the index of the parent `<ip>`
   * element, or -1 for the first match. libvirt before 7.2 expects command and section in the opposite order.
   */
  update: procedure("NETWORK_UPDATE", 291, [network, updateCommand, updateSection, int32, text, impact], nothing),
  undefine: procedure("NETWORK_UNDEFINE", 49, [network], nothing),
  autostart: procedure("NETWORK_GET_AUTOSTART", 44, [network], intBoolean),
  setAutostart: procedure("NETWORK_SET_AUTOSTART", 48, [network, intBoolean], nothing),
  isActive: procedure("NETWORK_IS_ACTIVE", 152, [network], intBoolean),
  isPersistent: procedure("NETWORK_IS_PERSISTENT", 153, [network], intBoolean),
  bridgeName: procedure("NETWORK_GET_BRIDGE_NAME", 45, [network], text),
} as const;

/** `virNetworkEventLifecycleType` by number. */
const eventNames = ["defined", "undefined", "started", "stopped"] as const;

export interface NetworkLifecycleEvent {
  readonly network: Network;
  /** Type of the event. An event from a newer libvirt is reported as `unknown`. */
  readonly event: (typeof eventNames)[number] | "unknown";
}

export const networkLifecycle = {
  register: procedure("CONNECT_NETWORK_EVENT_REGISTER_ANY", 313, [int32, nullableNetwork], int32),
  deregister: deregistration("CONNECT_NETWORK_EVENT_DEREGISTER_ANY", 314),
  number: 315,
  message: struct({ callbackId: int32, network, event: int32, detail: int32 }),
} as const;

export function networkLifecycleEvent(message: Value<typeof networkLifecycle.message>): NetworkLifecycleEvent {
  return { network: message.network, event: eventNames[message.event] ?? "unknown" };
}
