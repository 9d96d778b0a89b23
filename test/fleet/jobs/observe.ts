/** Reads everything that a command may change or leave behind. The guest's name is replaced with `$G`. */
import { randomUUID } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import type { GuestPromise } from "@berth/model";
import { connectionTo, historyOf, monitor, type Observation } from "../../differential/observe.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { blockBytes, type Site, type Subject } from "./site.ts";

/** The block that a guest writes while its job is held. Only the aspect `mark` shows it. */
export const markBlock = 15;

/** The promises in force on each host. */
type Policies = readonly (readonly GuestPromise[])[];

export function policiesOf(site: Site): Promise<Policies> {
  return Promise.all(
    site.fleet.hosts.map(async (host) => {
      const { promises, guarded } = (await site.agent(host).snapshot()).policy;
      return [...promises, ...guarded].filter((promise) => promise.kind === "guest");
    }),
  );
}

export async function observe(site: Site, { guest, command }: Subject, policies: Policies): Promise<Observation> {
  const files = site.files().filter((name) => name.includes(guest));
  const found: Observation = { files: files.sort().join(" ") };
  // A backup that is repeated after a fault may have been stored twice, so only some commands can state this.
  if ("last backup" in command.achieves) found["last backup"] = (await site.lastBackup(guest))?.kind ?? "none";
  const images = new Map<string, Buffer>();
  for (const file of files) {
    const image = await readImage(site, file);
    images.set(file, image);
    found[`file ${file}`] = contentsOf(image);
    for (const [index, name] of (await snapshotsIn(site, file)).entries())
      found[`snapshot ${index + 1} in ${file}`] = `${name} ${contentsOf(await readImage(site, `-l ${name} ${file}`))}`;
  }
  for (const [prefix, name] of [
    ["", guest],
    ["clone ", `${guest}c`],
  ] as const) {
    const stated = policies.map((promises) => promiseText(promises.find((each) => each.name === name)));
    const aspects = { policy: [...new Set(stated)].join(" or "), ...(await observeDomain(site, name, images)) };
    for (const [aspect, value] of Object.entries(aspects)) found[prefix + aspect] = value;
  }
  return JSON.parse(
    JSON.stringify(found)
      .replaceAll(guest, "$G")
      .replace(/(?<=-vd.)-[\da-f]{8}/g, ""),
  );
}

async function observeDomain(site: Site, guest: string, images: ReadonlyMap<string, Buffer>): Promise<Observation> {
  const { host, state } = await site.locate(guest);
  if (host === undefined || state !== "running") return { power: state };
  const libvirt = await connectionTo(host.libvirtd);
  const domain = await libvirt.domains.lookupByName(guest);
  const [live, next] = [await libvirt.domains.xml(domain), await libvirt.domains.xml(domain, { inactive: true })];
  const { items } = await site.agent(host).guestCall(host.name, "snapshots", { guest });
  const found: Observation = {
    power: state,
    cpus: cpusIn(next),
    "live images": filesIn(live).join(" "),
    "next disks": [...disksIn(next)].join(" "),
    "block jobs": await monitor(host.libvirtd, guest, "info block-jobs"),
    "snapshot states": items
      .map((item) => `${item.name} ${item.state}`)
      .sort()
      .join(", "),
    ...(await historyOf(libvirt, domain)),
  };
  for (const [target, file] of disksIn(live)) {
    const image = images.get(file);
    found[target] = image === undefined ? "missing" : contentsOf(image);
    if (target === "vda") found.mark = String(image?.[markBlock * blockBytes]);
  }
  return found;
}

const cpusIn = (xml: string) => /(\d+)<\/vcpu>/.exec(xml)?.[1] ?? "";
const filesIn = (xml: string) => xml.match(new RegExp(`(?<=file=.${nasPath}/)[^'"]+`, "g")) ?? [];

function disksIn(xml: string): Map<string, string> {
  const disks = new Map<string, string>();
  for (const disk of xml.match(/<disk .*?<\/disk>/gs) ?? []) {
    const [target, [file]] = [/<target dev=.(\w+)/.exec(disk)?.[1], filesIn(disk)];
    if (target && file) disks.set(target, file);
  }
  return disks;
}

function promiseText(promise: GuestPromise | undefined): string {
  if (promise === undefined) return "none";
  const { spec, cpus, diskMb } = promise.resources;
  const hardware = spec ? [cpusIn(spec.xml), ...disksIn(spec.xml)] : [cpus, diskMb];
  // The rehearsal's guests are not pinned.
  const hostClass = promise.hostClass === "h2" ? "web" : promise.hostClass;
  return [promise.state, hostClass, ...hardware].join(" ");
}

const isQcow2 = (bytes: Buffer) => bytes.toString("latin1", 0, 3) === "QFI";
const bytesOf = (site: Site, file: string) => readFileSync(site.signer.libvirtd.outsidePath(`${nasPath}/${file}`));

async function snapshotsIn(site: Site, file: string): Promise<string[]> {
  const bytes = bytesOf(site, file);
  const snapshotCountOffset = 60;
  if (!isQcow2(bytes) || bytes.readUInt32BE(snapshotCountOffset) === 0) return [];
  return (await site.sh(`qemu-img snapshot -U -l ${file}`)).match(/(?<=^\d+ +)\S+/gm) ?? [];
}

async function readImage(site: Site, source: string): Promise<Buffer> {
  if (source.endsWith(".raw")) return bytesOf(site, source);
  const copy = `/run/${randomUUID()}`;
  await site.sh(`qemu-img convert -U -O raw ${source} ${copy}`);
  const bytes = readFileSync(site.signer.libvirtd.outsidePath(copy));
  rmSync(site.signer.libvirtd.outsidePath(copy));
  return bytes;
}

/** Returns the size and the byte that fills each block, without the trailing zeros: `1M: 2 2`. */
function contentsOf(image: Buffer): string {
  const blocks = Array.from({ length: Math.ceil(image.length / blockBytes) }, (_, index) => {
    const block = image.subarray(index * blockBytes, (index + 1) * blockBytes);
    if (index === markBlock) return 0;
    return block.equals(Buffer.alloc(block.length, block[0])) ? block[0] : "mixed";
  });
  return `${image.length / 2 ** 20}M: ${blocks.join(" ")}`.replace(/( 0)+$/, "");
}

/** A clone may or may not have caught the mark, and `judge.ts` has a rule for that of the guest. */
export function differences(found: Observation, expected: Observation): string[] {
  return Object.keys({ ...found, ...expected })
    .filter((aspect) => !aspect.endsWith("mark") && found[aspect] !== expected[aspect])
    .map((aspect) => `${aspect} is ${JSON.stringify(found[aspect])}, not ${JSON.stringify(expected[aspect])}`);
}
