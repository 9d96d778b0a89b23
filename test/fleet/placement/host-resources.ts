/** Each kind of host resource that a definition can name, with the commands that put it into each state on a host. */
import { dirname } from "node:path";
import { uuidOf } from "../../support/fleet/fleet-policy.ts";
import { tinyRomFile } from "../../support/tiny-guest.ts";

export interface Resource {
  readonly devices?: string;
  readonly edit?: (xml: string) => string;
  /** Creates what all hosts share, once. */
  readonly shared?: string;
  /** Absent if this machine cannot provide the resource, so that the guest can run on no host. */
  readonly present?: string;
  readonly missing?: string;
  /** Further states by name. Each command runs after `present`. */
  readonly altered?: Readonly<Record<string, string>>;
}

/** `own` is a directory of which each host has its own, and `shared` one that all hosts see. */
type Builder = (names: { id: string; number: number; own: string; shared: string }) => Resource;

const define = (kind: string, xml: string) => `echo "${xml}" | virsh ${kind}-define /dev/stdin`;
const nic = (type: string, inner: string) =>
  `<interface type='${type}'>${inner}<model type='virtio'/><rom enabled='no'/></interface>`;
const disk = (type: string, inner: string, format = "raw") =>
  `<disk type='${type}' device='disk'><driver name='qemu' type='${format}'/>${inner}<target dev='vda' bus='virtio'/></disk>`;
const display = (attributes: string) => `<graphics type='vnc' ${attributes}/><video><model type='none'/></video>`;
const setting = (element: string) => (xml: string) => xml.replace("<devices>", `${element}$&`);
const bridge = (name: string) => `ip link add ${name} up type bridge`;
const brokenFile = (path: string) => ({
  "a directory": `rm ${path}; mkdir ${path}`,
  "below a closed directory": `chmod 700 ${dirname(path)}`,
});

const secret =
  (isPrivate: "yes" | "no"): Builder =>
  ({ id, shared }) => {
    const [uuid, image] = [uuidOf(id), `${shared}/disk`];
    const xml = `<secret private='${isPrivate}'><uuid>${uuid}</uuid><usage type='volume'><volume>${image}</volume></usage></secret>`;
    const encryption = `<encryption format='luks'><secret type='passphrase' uuid='${uuid}'/></encryption>`;
    const template = `${dirname(shared)}/luks`;
    const create = `qemu-img create -q -f luks --object secret,id=s,data=abc -o key-secret=s,iter-time=10 ${template} 1M`;
    return {
      devices: disk("file", `<source file='${image}'>${encryption}</source>`),
      // QEMU's timing of the key derivation sometimes fails.
      shared: `[ -e ${template} ] || ${create} || ${create} || ${create}; cp ${template} ${image}`,
      present: `${define("secret", xml)}; printf abc | virsh secret-set-value ${uuid} --plain --file /dev/stdin`,
      altered: { "without a value": `virsh secret-undefine ${uuid}; ${define("secret", xml)}` },
    };
  };

export const resources: Readonly<Record<string, Builder>> = {
  disk: ({ own, shared }) => ({
    devices: disk("file", `<source file='${own}/mount/disk'/>`),
    shared: `truncate -s 1M ${shared}/disk`,
    present: `mkdir ${own}/mount; mount --bind ${shared} ${own}/mount`,
    altered: {
      "mounted read-only": `mount -o remount,bind,ro ${own}/mount`,
      "below a closed directory": `chmod 700 ${own}`,
    },
  }),
  "backing image": ({ own, shared }) => ({
    devices: disk(
      "file",
      `<source file='${shared}/disk'/><backingStore type='file'><format type='raw'/><source file='${own}/base'/></backingStore>`,
      "qcow2",
    ),
    shared: `qemu-img create -q -u -f qcow2 -F raw -b ${own}/base ${shared}/disk 1M`,
    present: `truncate -s 1M ${own}/base`,
    altered: brokenFile(`${own}/base`),
  }),
  medium: ({ own }) => ({
    devices: `<disk type='file' device='cdrom'><driver type='raw'/><source file='${own}/iso'/><target dev='hdc'/></disk>`,
    present: `truncate -s 1M ${own}/iso`,
    altered: { ...brokenFile(`${own}/iso`), "readable only by root": `chmod 600 ${own}/iso` },
  }),
  volume: ({ id, shared }) => ({
    devices: disk("volume", `<source pool='${id}' volume='disk'/>`),
    shared: `truncate -s 1M ${shared}/disk`,
    present: `virsh pool-define-as ${id} dir --target ${shared}; virsh pool-start ${id}`,
    altered: {
      "in an inactive pool": `virsh pool-destroy ${id}`,
      "not listed yet": `mv ${shared}/disk ${shared}/away; virsh pool-refresh ${id}; mv ${shared}/away ${shared}/disk`,
    },
  }),
  secret: secret("no"),
  "private secret": secret("yes"),
  firmware: ({ own }) => ({
    edit: (xml) => xml.replace(tinyRomFile(), `${own}/rom`),
    present: `cp ${tinyRomFile()} ${own}/rom`,
    altered: brokenFile(`${own}/rom`),
  }),
  emulator: ({ own }) => ({
    edit: (xml) => xml.replace(/(?<=<emulator>)[^<]*/, `${own}/qemu`),
    present: `ln -s /usr/bin/qemu-system-x86_64 ${own}/qemu`,
    altered: { "not executable": `rm ${own}/qemu; touch ${own}/qemu` },
  }),
  bridge: ({ id }) => ({
    devices: nic("bridge", `<source bridge='${id}'/>`),
    present: bridge(id),
    altered: { down: `ip link set ${id} down`, "no bridge": `ip link delete ${id}; ip link add ${id} type veth` },
  }),
  network: ({ id }) => ({
    devices: nic("network", `<source network='${id}'/>`),
    present: `${bridge(id)}; ${define("net", `<network><name>${id}</name><forward mode='bridge'/><bridge name='${id}'/></network>`)}; virsh net-start ${id}`,
    altered: { inactive: `virsh net-destroy ${id}`, "without its bridge": `ip link delete ${id}` },
  }),
  "network filter": ({ id }) => ({
    devices: nic("bridge", `<source bridge='${id}'/><filterref filter='${id}'/>`),
    present: `${bridge(id)}; ${define("nwfilter", `<filter name='in${id}'/>`)}; ${define("nwfilter", `<filter name='${id}'><filterref filter='in${id}'/></filter>`)}`,
    missing: bridge(id),
    altered: { "without the filter that it names": `virsh nwfilter-undefine in${id}` },
  }),
  address: ({ number }) => ({
    devices: display(`listen='192.0.2.${number}'`),
    present: `ip address add 192.0.2.${number} dev lo`,
  }),
  port: ({ number }) => ({
    devices: display(`port='${6_000 + number}'`),
    present: ":",
    missing: `qemu-system-x86_64 -machine none -vnc 127.0.0.1:${100 + number} -daemonize`,
  }),
  "log directory": ({ own }) => ({
    devices: `<serial type='pty'><log file='${own}/logs/console'/></serial>`,
    present: `mkdir -m 777 ${own}/logs`,
    altered: { "a file": `rmdir ${own}/logs; touch ${own}/logs` },
  }),
  "socket directory": ({ own }) => ({
    devices: `<serial type='unix'><source mode='bind' path='${own}/sockets/serial'/></serial>`,
    present: `mkdir -m 777 ${own}/sockets`,
  }),
  "source of random numbers": ({ own }) => ({
    devices: `<rng model='virtio'><backend model='random'>${own}/seed</backend></rng>`,
    present: `touch ${own}/seed`,
  }),
  "shared directory": ({ own }) => ({
    devices: `<filesystem type='mount'><source dir='${own}/files'/><target dir='files'/><readonly/></filesystem>`,
    present: `mkdir ${own}/files`,
    altered: { "a file": `rmdir ${own}/files; touch ${own}/files` },
  }),
  "pinned CPU": () => ({ edit: setting("<cputune><vcpupin vcpu='0' cpuset='999'/></cputune>") }),
  "NUMA node": () => ({ edit: setting("<numatune><memory nodeset='63'/></numatune>") }),
  "huge pages": () => ({
    edit: setting("<memoryBacking><hugepages><page size='4' unit='MiB'/></hugepages></memoryBacking>"),
  }),
  "machine type": () => ({ edit: (xml) => xml.replace("machine='pc'", "machine='pc-i440fx-99.0'") }),
  "device model": () => ({ devices: "<watchdog model='future'/>" }),
  "mediated device": ({ id }) => ({
    devices: `<hostdev mode='subsystem' type='mdev' model='vfio-pci'><source><address uuid='${uuidOf(id)}'/></source></hostdev>`,
  }),
};
