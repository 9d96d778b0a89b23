/**
 * Says for each element of a QEMU guest's definition whether it needs anything of its host. An element that is not
 * listed here counts as unchecked, so that a newer libvirt's elements are never taken to be fine.
 */
import { listeningPorts } from "./exclusive-resources.ts";
import { elementsOf, type XmlElement } from "./xml-tree.ts";

export type HostNeed = "nothing" | "checked" | "unchecked";

/** The names of a top-level element or device and of its descendants, by their need. */
interface Row extends Partial<Record<HostNeed, string>> {
  /** For `element@attribute`: the values for which the element's need holds. With any other it is unchecked. */
  readonly only?: Readonly<Record<string, string>>;
}

const anyDevice = "alias acpi address zpci boot driver";
const image = {
  nothing: "slices slice cipher ivgen seclabel label reconnect snapshot auth cookies cookie readahead timeout ssl",
  checked: "source encryption secret host",
  unchecked: "reservations config initiator iqn identity",
};
const limits = ["total", "read", "write"].flatMap((what) =>
  ["bytes_sec", "iops_sec"].flatMap((unit) => ["", "_max", "_max_length"].map((end) => `${what}_${unit}${end}`)),
);
const characterTypes = "null vc pty file dev pipe unix tcp spicevmc spiceport qemu-vdagent";

function characterDevice(name: string, more: Row = {}): Row {
  return {
    nothing: "reconnect seclabel label clipboard mouse protocol target model rate",
    checked: `${name} source log backend`,
    ...more,
    only: { [`${name}@type`]: characterTypes, "source@tls": "no", ...more.only },
  };
}

const simple = (need: HostNeed, names: string) =>
  Object.fromEntries(words(names).map((name) => [name, { [need]: name }]));

const settings: Readonly<Record<string, Row>> = {
  ...simple(
    "nothing",
    `name uuid genid title description metadata maxMemory currentMemory iothreads defaultiothread
    on_reboot on_poweroff on_crash on_lockfailure devices`,
  ),
  ...simple("checked", "memory"),
  ...simple(
    "unchecked",
    `bootloader bootloader_args perf idmap keywrap launchSecurity commandline capabilities
    deprecation override namespace datacenterpath`,
  ),
  vcpu: { checked: "vcpu", only: { "vcpu@placement": "static" } },
  vcpus: { nothing: "vcpus vcpu" },
  iothreadids: { nothing: "iothreadids iothread" },
  cpu: {
    nothing: "topology numa cell distances sibling cache size line interconnects latency bandwidth",
    checked: "cpu model vendor feature",
    unchecked: "maxphysaddr",
  },
  sysinfo: { nothing: "sysinfo bios system baseBoard chassis oemStrings", checked: "entry" },
  os: {
    nothing: `root cmdline boot bootmenu smbios bios acpi address ${image.nothing}`,
    checked: `os type kernel initrd dtb firmware feature loader nvram table ${image.checked}`,
    unchecked: `init initarg initenv initdir inituser initgroup ${image.unchecked}`,
    only: { "nvram@type": "file" },
  },
  clock: { nothing: "clock timer catchup", only: { "timer@frequency": "" } },
  memoryBacking: {
    nothing: "memoryBacking nosharepages locked source access allocation discard",
    checked: "hugepages page",
    only: { "page@nodeset": "" },
  },
  blkiotune: { unchecked: "blkiotune" },
  memtune: { nothing: "memtune hard_limit soft_limit min_guarantee", unchecked: "swap_hard_limit" },
  cputune: {
    nothing:
      "cputune shares period quota global_period global_quota emulator_period emulator_quota iothread_period iothread_quota",
    checked: "vcpupin emulatorpin iothreadpin",
    unchecked: "vcpusched iothreadsched emulatorsched cachetune memorytune",
  },
  numatune: { checked: "numatune memory memnode", only: { "memory@placement": "static" } },
  resource: { nothing: "resource partition", unchecked: "fibrechannel" },
  features: {
    nothing: `features pae apic acpi hap hyperv relaxed vapic spinlocks vpindex runtime synic stimer direct reset
      vendor_id frequencies reenlightenment tlbflush ipi avic viridian kvm hidden hint-dedicated poll-control pv-ipi
      privnet pvspinlock pmu vmport smm tseg ioapic vmcoreinfo msrs tcg tb-cache gic`,
    unchecked: "evmcs dirty-ring xen capabilities hpt htm nested-hv ccf-assist cfpc sbbc ibs",
  },
  pm: { nothing: "pm suspend-to-mem suspend-to-disk" },
  seclabel: {
    nothing: "seclabel label imagelabel baselabel",
    only: { "seclabel@model": "dac none", "seclabel@type": "dynamic none" },
  },
};

const devices: Readonly<Record<string, Row>> = {
  ...simple("nothing", "hub nvram iommu"),
  ...simple("checked", "emulator watchdog panic"),
  ...simple("unchecked", "lease"),
  ...Object.fromEntries(words("console parallel serial channel redirdev").map((name) => [name, characterDevice(name)])),
  smartcard: characterDevice("smartcard", {
    unchecked: "certificate database",
    only: { "smartcard@mode": "passthrough" },
  }),
  rng: characterDevice("rng", { only: { "backend@model": "random builtin" } }),
  disk: {
    nothing: `metadata_cache max_size mirror format target readonly shareable transient serial iotune size_iops_sec
      group_name geometry blockio wwn vendor product ${limits.join(" ")} ${image.nothing}`,
    checked: `disk backingStore ${image.checked}`,
    unchecked: `backenddomain ${image.unchecked}`,
    only: { "disk@type": "file block dir volume network", "source@protocol": "rbd", "source@fdgroup": "" },
  },
  controller: { nothing: "controller master model target node pcihole64" },
  filesystem: {
    nothing: "target readonly space_hard_limit space_soft_limit cache sandbox lock thread_pool",
    checked: "filesystem source binary",
    only: { "filesystem@type": "mount", "driver@type": "path handle" },
  },
  interface: {
    nothing: `link mtu coalesce rx frames target guest mac ip route model host parameter tune sndbuf bandwidth inbound
      outbound vlan tag port teaming reconnect local vendor product downscript`,
    checked: "interface source script filterref rom backend",
    unchecked: "virtualport portForward backenddomain",
    only: {
      "interface@type": "network bridge direct hostdev vdpa user ethernet null",
      "backend@type": "default",
      "target@managed": "yes",
    },
  },
  input: { checked: "input source" },
  sound: { nothing: "audio codec", checked: "sound" },
  audio: { nothing: "input output settings", checked: "audio", only: { "audio@type": "none spice" } },
  hostdev: {
    nothing: "teaming readonly shareable ip route",
    checked: "hostdev source vendor product rom",
    unchecked: "adapter host auth initiator block char interface",
    only: { "hostdev@type": "pci usb mdev" },
  },
  graphics: {
    nothing: "audio channel image jpeg zlib playback streaming clipboard mouse filetransfer gl",
    checked: "graphics listen",
    only: {
      "graphics@type": "vnc spice",
      "gl@enable": "no",
      "graphics@defaultMode": "any insecure",
      "channel@mode": "any insecure",
    },
  },
  video: {
    nothing: "video resolution acceleration",
    checked: "model",
    only: { "acceleration@accel3d": "no", "driver@name": "qemu" },
  },
  redirfilter: { nothing: "redirfilter usbdev" },
  tpm: {
    nothing: "active_pcr_banks sha1 sha256 sha384 sha512 profile",
    checked: "tpm backend device encryption source",
    only: { "backend@type": "emulator passthrough" },
  },
  shmem: { nothing: "shmem model size msi", unchecked: "server" },
  memory: {
    nothing: "memory uuid target size node block requested current label readonly",
    unchecked: "source",
    only: { "memory@model": "dimm virtio-mem" },
  },
  memballoon: { nothing: "memballoon stats" },
  vsock: { nothing: "cid", checked: "vsock", only: { "cid@auto": "yes" } },
};

function words(text = ""): string[] {
  return text.match(/\S+/g) ?? [];
}

function indexed(rows: Readonly<Record<string, Row>>, common = "") {
  const needsOf = (row: Row) =>
    (["nothing", "checked", "unchecked"] as const).flatMap((need) =>
      words(`${row[need] ?? ""} ${need === "nothing" ? common : ""}`).map((name) => [name, need] as const),
    );
  return new Map(Object.entries(rows).map(([name, row]) => [name, { needs: new Map(needsOf(row)), only: row.only }]));
}

let tables: Readonly<Record<"settings" | "devices", ReturnType<typeof indexed>>> | undefined;

function rowOf([first = "", second]: readonly string[]) {
  tables ??= { settings: indexed(settings), devices: indexed(devices, anyDevice) };
  return first === "devices" && second !== undefined ? tables.devices.get(second) : tables.settings.get(first);
}

/** @param path the names from below `<domain>` down to the element. Undefined if the element is not listed. */
export function hostNeedOf(path: readonly string[]): HostNeed | undefined {
  return path[0] === "metadata" ? "nothing" : rowOf(path)?.needs.get(path.at(-1) ?? "");
}

/** Lists what a definition may need of a host and the readiness check does not examine, such as `devices/lease`. */
export function uncheckedElements(domain: XmlElement): readonly string[] {
  const below = (parent: XmlElement, above: readonly string[]): string[] =>
    elementsOf(parent).flatMap((element) => {
      const path = [...above, element.name];
      if ((hostNeedOf(path) ?? "unchecked") === "unchecked") return path.join("/");
      const only = rowOf(path)?.only;
      // Whether a server accepts the connection is known only when the guest starts.
      if (element.attributes.get("type") === "tcp" && listeningPorts(element).length === 0)
        return `${path.join("/")}[type=tcp]`;
      const other = [...element.attributes].find(([name, value]) => {
        const allowed = only?.[`${element.name}@${name}`];
        return allowed !== undefined && !words(allowed).includes(value);
      });
      return other === undefined ? below(element, path) : `${path.join("/")}[${other.join("=")}]`;
    });
  return ["kvm", "qemu"].includes(domain.attributes.get("type") ?? "") ? [...new Set(below(domain, []))] : [];
}
