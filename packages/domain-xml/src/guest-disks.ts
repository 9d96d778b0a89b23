import { attributeOf, childNamed, childrenNamed, textOf, type XmlElement } from "./xml-tree.ts";

export interface GuestDisk {
  /** `<disk type=...>`: file, block, dir, network, volume, nvme, vhostuser, vhostvdpa. */
  readonly type: string;
  /** The disk's location: a path, a device, `pool/volume`, a PCI address, or its name on a server. */
  readonly place: string;
  /** The protocol of a disk that QEMU itself reaches over the network, such as rbd, iscsi or nbd. */
  readonly protocol?: string;
  /** Servers as `name:port` or `name`, in definition order. A local socket begins with a slash. */
  readonly servers: readonly string[];
  /** From `<auth>`: the user, and the libvirt secret's UUID or usage name. */
  readonly auth?: { readonly user: string; readonly type: string; readonly uuid?: string; readonly usage?: string };
  /** `<config file=...>` of a Ceph disk. */
  readonly configFile?: string;
  /** Only this guest may write to the disk: it is not `<readonly/>`, `<shareable/>` or a read-only medium. */
  readonly exclusive: boolean;
  /** `<driver cache=...>`. @default undefined, which QEMU treats as `writeback` */
  readonly cache?: string;
  /** A failed write pauses the guest, and is repeated when it resumes. */
  readonly stopsOnError?: true;
  /** Offset of `<disk` in the XML, or -1 if unknown. */
  readonly offset: number;
}

export function guestDisks(domain: XmlElement): readonly GuestDisk[] {
  const devices = childNamed(domain, "devices");
  return (devices === undefined ? [] : childrenNamed(devices, "disk")).flatMap((disk) => readDisk(disk) ?? []);
}

export function readDisk(disk: XmlElement): GuestDisk | undefined {
  const source = childNamed(disk, "source");
  const place = source === undefined ? undefined : placeOf(source);
  if (source === undefined || place === undefined || place === "") return undefined;
  const protocol = attributeOf(source, "protocol");
  const config = childNamed(source, "config");
  const configFile = config && attributeOf(config, "file");
  const driver = childNamed(disk, "driver");
  const cache = driver === undefined ? undefined : attributeOf(driver, "cache");
  return {
    type: attributeOf(disk, "type") ?? "file",
    place,
    ...(protocol === undefined ? {} : { protocol }),
    servers: childrenNamed(source, "host").map((host) => serverOf(host, protocol)),
    ...(configFile === undefined ? {} : { configFile }),
    ...authOf(childNamed(source, "auth") ?? childNamed(disk, "auth")),
    exclusive: isExclusive(disk),
    ...(driver !== undefined && attributeOf(driver, "error_policy") === "stop" && { stopsOnError: true }),
    ...(cache === undefined || cache === "default" ? {} : { cache }),
    offset: disk.offset,
  };
}

function authOf(auth: XmlElement | undefined): Pick<GuestDisk, "auth"> {
  const secret = auth && childNamed(auth, "secret");
  if (auth === undefined || secret === undefined) return {};
  const [type = "", uuid, usage] = ["type", "uuid", "usage"].map((name) => attributeOf(secret, name));
  return { auth: { user: attributeOf(auth, "username") ?? "", type, ...(uuid && { uuid }), ...(usage && { usage }) } };
}

function placeOf(source: XmlElement): string | undefined {
  const [pool, volume] = [attributeOf(source, "pool"), attributeOf(source, "volume")];
  if (pool !== undefined && volume !== undefined) return `${pool}/${volume}`;
  const address = childNamed(source, "address");
  if (address !== undefined) return [...address.attributes.values()].join(":");
  const named = ["file", "dev", "dir", "name", "path"].map((name) => attributeOf(source, name));
  const place = named.find((each) => each !== undefined);
  // An NBD export may have no name.
  return place ?? (attributeOf(source, "protocol") === undefined ? undefined : "-");
}

function serverOf(host: XmlElement, protocol: string | undefined): string {
  const socket = attributeOf(host, "socket");
  if (socket !== undefined) return socket;
  const [name = "localhost", port] = [attributeOf(host, "name")?.toLowerCase(), attributeOf(host, "port")];
  // IPv6 addresses are bracketed only for rbd: with other protocols the server is part of the disk's identity, which
  // must not change.
  const address = protocol === "rbd" && name.includes(":") && !name.startsWith("[") ? `[${name}]` : name;
  return port === undefined ? address : `${address}:${port}`;
}

function isExclusive(disk: XmlElement): boolean {
  const device = attributeOf(disk, "device") ?? "disk";
  if (device === "cdrom" || childNamed(disk, "readonly") !== undefined) return false;
  const transient = childNamed(disk, "transient");
  return childNamed(disk, "shareable") === undefined && (transient === undefined || !isYes(transient, "shareBacking"));
}

function isYes(element: XmlElement, attribute: string): boolean {
  return (attributeOf(element, attribute) ?? textOf(element)) === "yes";
}
