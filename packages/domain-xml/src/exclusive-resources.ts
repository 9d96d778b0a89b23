/** What two guests cannot share, apart from their UUID and their disks. */
import { firmwareLocations } from "./guest-state.ts";
import { childNamed, childrenNamed, elementsOf, type XmlElement } from "./xml-tree.ts";

export interface ExclusiveResource {
  /** Such as `MAC address, 52:54:00:12:34:56`. Equal resources have equal texts. */
  readonly what: string;
  /** Whether the guests conflict only if they run on the same host. */
  readonly isLocal: boolean;
  readonly offset: number;
}

/** The TCP ports on which a device's process listens, unless libvirt chooses them. */
export function listeningPorts(
  device: XmlElement,
): readonly { readonly address: string | undefined; readonly port: number }[] {
  const { name, attributes } = device;
  if (name !== "graphics") {
    const source = attributes.get("type") === "tcp" ? childNamed(device, "source")?.attributes : undefined;
    return source?.get("mode") === "bind" ? [{ address: source.get("host"), port: Number(source.get("service")) }] : [];
  }
  const address = childNamed(device, "listen")?.attributes.get("address") ?? attributes.get("listen");
  const fixed = attributes.get("autoport") === "yes" ? ["websocket"] : ["port", "tlsPort", "websocket"];
  return fixed.map((each) => ({ address, port: Number(attributes.get(each)) })).filter(({ port }) => port > 0);
}

/** The logs and sockets that a device's process creates. */
export function createdFiles(device: XmlElement): readonly string[] {
  const [type, source] = [device.attributes.get("type"), childNamed(device, "source")?.attributes];
  const isCreated = type === "file" || ["bind", "server"].includes(source?.get("mode") ?? "");
  const paths = [
    isCreated ? source?.get("path") : undefined,
    childNamed(device, "log")?.attributes.get("file"),
    childNamed(device, "listen")?.attributes.get("socket") ?? device.attributes.get("socket"),
  ];
  return paths.flatMap((path) => (path?.startsWith("/") && !path.startsWith("/dev/") ? path : []));
}

export function exclusiveResources(domain: XmlElement): readonly ExclusiveResource[] {
  // A default path contains the guest's name or UUID, which policy may leave out.
  const firmware = firmwareLocations(domain).filter(({ path }) => !/^\/var\/lib\/libvirt\/swtpm\/|\/_VARS/.test(path));
  const ofFirmware = firmware.map(({ kind, path }) => ({
    what: `${kind === "nvram" ? "NVRAM file" : "TPM state"}, ${path}`,
    isLocal: true,
    offset: (childNamed(domain, "os") ?? domain).offset,
  }));
  const ofDevices = childrenNamed(domain, "devices")
    .flatMap(elementsOf)
    .flatMap((device) => {
      const mac = childNamed(device, "mac");
      const address =
        device.attributes.get("type") === "user" ? undefined : mac?.attributes.get("address")?.toLowerCase();
      return [
        ...(mac && address ? [{ what: `MAC address, ${address}`, isLocal: false, offset: mac.offset }] : []),
        ...onOneHost(device).map((what) => ({ what, isLocal: true, offset: device.offset })),
      ];
    });
  return [...ofFirmware, ...ofDevices];
}

function onOneHost(device: XmlElement): readonly string[] {
  const attribute = (child: string, name: string) => childNamed(device, child)?.attributes.get(name);
  const tap = device.name === "interface" ? attribute("target", "dev") : undefined;
  const cid = attribute("cid", "auto") === "yes" ? undefined : attribute("cid", "address");
  const isPassed = [device.name, device.attributes.get("type")].includes("hostdev") && !childNamed(device, "shareable");
  const ids = isPassed
    ? childrenNamed(device, "source")
        .flatMap(elementsOf)
        .flatMap(({ attributes }) => [...attributes.values()])
    : [];
  return [
    ...listeningPorts(device).map(({ address, port }) => `port, ${port}${address ? ` on ${address}` : ""}`),
    ...createdFiles(device).map((path) => `log or socket, ${path}`),
    // libvirt ignores the names that look like those that it generates.
    ...(tap === undefined || /^(?:vnet|vif|macvtap|macvlan)/.test(tap) ? [] : [`tap device, ${tap}`]),
    ...(cid === undefined ? [] : [`vsock address, ${cid}`]),
    ...(ids.length === 0 ? [] : [`host device, ${ids.join(":")}`]),
  ];
}
