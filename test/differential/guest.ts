/** The test guest stores each key that it receives in its firmware state, and unplugs devices. */
import { romFile } from "../support/fleet/ticking-guest.ts";

export interface GuestKind {
  /** libvirt 9.0 refuses internal snapshots of UEFI guests, so both kinds are needed. */
  readonly firmware: "bios" | "uefi";
  readonly policy: "full" | "placement";
  readonly storage: "shared" | "local";
  /** Stated by the sequences that use Berth's own commands. `luks` is an encrypted qcow2 image. @default "qcow2" */
  readonly image?: "qcow2" | "raw" | "luks";
}

const secret = "5ec2e700-0000-4000-8000-000000000001";
export const keyObject = "secret,id=key,data=open";
export const secretScript = `echo '<secret><uuid>${secret}</uuid></secret>' | virsh secret-define /dev/stdin
  printf open | virsh secret-set-value ${secret} --file /dev/stdin --plain`;

/** The variable store of 64 KiB lies directly below the ROM. */
export const variableAddress = 0xfffe_0000;

const out = (port: number, ...values: number[]) => values.flatMap((value) => [0xb0, value, 0xe6, port]);
const selectPort = (port: number) => [0xba, port & 0xff, port >> 8];
const vector = (number: number) => [0x66, 0xc7, 0x06, 4 * number, 0, 0x00, 0xf1, 0x00, 0xf0];
/** mov [variableAddress], al. Only the emulator allows such an address in real mode. */
const toFlash = [0x67, 0xa2, 0x00, 0x00, 0xfe, 0xff];

function rom(): Buffer {
  const image = Buffer.alloc(65_536, 0x90);
  const start = [
    ...[0x31, 0xc0, 0x8e, 0xd8, 0x8e, 0xd0, 0xbc, 0x00, 0x70], // set the segments and the stack
    ...[0x66, 0x67, 0xc7, 0x05, 0x50, 0x03, 0xe0, 0xfe, 0x00, 0x07, 0x00, 0x00], // pass interrupts through the APIC
    ...[...vector(9), ...vector(17)], // the keyboard and ACPI share one handler
    ...[...out(0x20, 0x11), ...out(0x21, 8, 4, 1, 0xf9), ...out(0xa0, 0x11), ...out(0xa1, 16, 2, 1, 0xfd)],
    ...[...selectPort(0xafe2), 0xb0, 2, 0xee], // enable PCI hot-plug events
    ...[0xfb, 0xf4, 0xeb, 0xfd], // sti; hlt; jmp to hlt
  ];
  const storeKey = [0xb0, 0x40, ...toFlash, 0xe4, 0x60, ...toFlash, 0xb0, 0xff, ...toFlash];
  const handler = [
    ...[0xe4, 0x64, 0xa8, 0x01, 0x74, storeKey.length, ...storeKey], // if a key is waiting
    ...[...selectPort(0xafe0), 0xb0, 0xff, 0xee], // acknowledge the event
    ...[...selectPort(0xae04), 0x66, 0xed, ...selectPort(0xae08), 0x66, 0xef], // eject the requested slots
    ...[...out(0xa0, 0x20), ...out(0x20, 0x20), 0xcf],
  ];
  image.set(start, 0xf000);
  image.set(handler, 0xf100);
  image.set([0xfa, 0xea, 0x00, 0xf0, 0x00, 0xf0], 0xfff0);
  return image;
}

export function osXml(firmware: GuestKind["firmware"]): string {
  const [code, variables] = [romFile("differential", rom()), romFile("variables", Buffer.alloc(65_536))];
  const loader =
    firmware === "uefi"
      ? `<loader readonly='yes' type='pflash'>${code}</loader><nvram template='${variables}'/>`
      : `<loader readonly='yes' type='rom'>${code}</loader>`;
  return `<os><type arch='x86_64' machine='pc'>hvm</type>${loader}</os><features><acpi/></features>`;
}

/** Returns a script that creates and starts the guest `$G`, with its files in `$D`. */
export function installScript({ firmware, image = "qcow2" }: GuestKind, number: number): string {
  const format = image === "raw" ? "raw" : "qcow2";
  const [options, encryption] =
    image === "luks"
      ? [
          `--object ${keyObject} -o encrypt.format=luks,encrypt.key-secret=key,encrypt.iter-time=10`,
          `<encryption format='luks'><secret type='passphrase' uuid='${secret}'/></encryption>`,
        ]
      : ["", ""];
  // QEMU times its key derivation, and fails if the kernel has accounted no CPU time for the first round.
  return `for try in $(seq 50); do qemu-img create -q -f ${format} ${options} $D/disk 1M && break; done
truncate -s 64K $S/installer.iso
cat > /run/$G.xml <<END
<domain type='qemu'><name>$G</name><uuid>d1ff0000-0000-4000-8000-${String(number).padStart(12, "0")}</uuid>
<title>installed</title><memory unit='MiB'>8</memory><vcpu>1</vcpu>
${osXml(firmware)}
<devices><controller type='usb' model='none'/><memballoon model='none'/>
<disk type='file'><driver type='${format}'/><source file='$D/disk'>${encryption}</source><target dev='vda'/></disk>
<disk type='file' device='cdrom'><source file='$S/installer.iso'/><target dev='hdc'/></disk>
</devices></domain>
END
virsh "define /run/$G.xml; start $G"`;
}
