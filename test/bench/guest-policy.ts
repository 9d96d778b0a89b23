import { hash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { importedPolicy } from "@berth/agent/converge/imported-policy";
import { fleetPolicy } from "../../packages/agent/test/policy/fleet-policy.ts";
import { ordinaryClock } from "../support/fleet/ordinary-guest.ts";

const template = readFileSync(
  new URL("../../packages/domain-xml/test/fixtures/qemu/classic.inactive.xml", import.meta.url),
  "utf8",
);

/** virt-install adds these to every q35 guest, and they are more than half of its definition. */
const rootPorts = Array.from(
  { length: 14 },
  (_, index) => `    <controller type='pci' index='${index + 1}' model='pcie-root-port'>
      <model name='pcie-root-port'/>
      <target chassis='${index + 1}' port='0x${(16 + index).toString(16)}'/>
      <address type='pci' domain='0x0000' bus='0x00' slot='0x1${index >> 3}' function='0x${index % 8}'/>
    </controller>
`,
).join("");

/** More would exceed the length that a policy file may have. */
const guestsPerFile = 1_200;

export function guestPolicy(directory: string, guests: number): string {
  if (guests === 0) return fleetPolicy([]);
  const existing = benchGuests(directory, guests);
  if (guests <= guestsPerFile) return importedPolicy({ existing, environmentHost: "any" });
  const bundles = Array.from({ length: Math.ceil(guests / guestsPerFile) }, (_, index) => `part${index}`);
  const inputs = bundles.map((bundle) => {
    const file = join(directory, `${bundle}.cf`);
    const text = importedPolicy({ existing: existing.splice(0, guestsPerFile), environmentHost: "any", bundle });
    writeFileSync(file, text, { mode: 0o600 });
    return file;
  });
  const list = (items: readonly string[]) => `{ "${items.join('", "')}" }`;
  return `body common control { inputs => ${list(inputs)}; bundlesequence => ${list(bundles)}; }\n`;
}

/** Creates a disk for each guest, so that records and readiness checks have a file to inspect. */
export function benchGuests(directory: string, guests: number) {
  mkdirSync(join(directory, "images"), { recursive: true });
  return Array.from({ length: guests }, (_, index) => {
    const name = `guest-${index}`;
    const image = join(directory, "images", `${name}.img`);
    if (!existsSync(image)) writeFileSync(image, "");
    // The test driver has one machine type, and its hosts have neither the kernel nor the bridge.
    const xml = importedGuest(name)
      .xml.replace("<domain type='qemu'>", "<domain type='test'>")
      .replace(/<type arch.*<\/cmdline>/s, "<type arch='i686'>hvm</type>")
      .replace(/<source file='[^']*/, `<source file='${image}`)
      .replace("<interface type='bridge'>", "<interface type='user'>")
      .replace(/ *<(?:source bridge|emulator).*\n/g, "");
    return { name, type: "test", state: "create", xml } as const;
  });
}

/** Looks random, so that the policy compresses no better than a real one. */
export function uuidOf(name: string): string {
  return hash("md5", name).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** A guest as `berth import` finds it. */
export function importedGuest(name: string) {
  const xml = template
    .replace(/<name>[^<]*/, `<name>${name}`)
    .replace(/<uuid>[^<]*/, `<uuid>${uuidOf(name)}`)
    .replace(/<source file='[^']*/g, `$&.${name}`)
    .replace(
      /<mac address='[^']*/g,
      (old) =>
        `<mac address='52${hash("md5", name + old)
          .slice(0, 10)
          .replace(/../g, ":$&")}`,
    )
    .replace("<clock offset='utc'/>", ordinaryClock)
    .replace("  </devices>", `${rootPorts}$&`);
  return { name, type: "kvm", state: "create", xml } as const;
}
