/**
 * What virt-install and `berth new` put into a definition, as far as a ROM guest can have it. The machine stays i440fx
 * without a display, because the ROMs use its IDE controller and its PCI slots, and have no firmware to set up others.
 */
export const ordinaryClock =
  "<clock offset='utc'><timer name='rtc' tickpolicy='catchup'/><timer name='pit' tickpolicy='delay'/><timer name='hpet' present='no'/></clock>";

const settings = [
  "<metadata><libosinfo:libosinfo xmlns:libosinfo='http://libosinfo.org/xmlns/libvirt/domain/1.0'><libosinfo:os id='http://debian.org/debian/11'/></libosinfo:libosinfo></metadata>",
  "<features><acpi/><apic/></features>",
  ordinaryClock,
  "<pm><suspend-to-mem enabled='no'/><suspend-to-disk enabled='no'/></pm>",
];
const devices = [
  "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>",
  "<rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>",
];

/** Adds each element of which the definition has none of its own. */
export function withOrdinaryParts(xml: string): string {
  const absent = (parts: readonly string[]) =>
    parts.filter((part) => !new RegExp(`${/^<\w+/.exec(part)}\\b`).test(xml)).join("");
  const cpu = /^<domain [^>]*type='kvm'/.test(xml) ? ["<cpu mode='host-model'/>"] : [];
  return xml.replace("<devices>", `${absent([...settings, ...cpu])}$&`).replace("</devices>", `${absent(devices)}$&`);
}
