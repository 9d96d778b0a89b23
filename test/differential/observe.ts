/** Reads what a guest is, through libvirt and QEMU's tools only. */
import { childNamed, elementsOf, parseXml, textOf, type XmlElement } from "@berth/domain-xml";
import { type Connection, connect, type Domain } from "node-libvirt";
import type { PrivateLibvirtd } from "../support/libvirtd.ts";
import { keyObject, variableAddress } from "./guest.ts";
import { qemuIo } from "./operations.ts";

/** Values by aspect, such as `live disk vda` or `snapshots`. */
export type Observation = Record<string, string>;

interface Image {
  readonly snapshots?: readonly { readonly name: string }[];
}

interface BlockDevice {
  readonly inserted?: {
    readonly ro: boolean;
    readonly image: Image & { readonly filename: string };
    readonly "dirty-bitmaps"?: readonly { name?: string; inconsistent?: boolean; persistent: boolean }[];
  };
}

/** An unused DMA page register. It survives a migration, and is zero in a new process. */
const markPort = 0x81;
const connections = new WeakMap<PrivateLibvirtd, Promise<Connection>>();

export function connectionTo(host: PrivateLibvirtd): Promise<Connection> {
  const known = connections.get(host);
  if (known !== undefined) return known;
  const opened = connect(host.qemuUri());
  const forget = () => connections.delete(host);
  connections.set(host, opened);
  void opened.then(({ closed }) => closed).then(forget, forget);
  return opened;
}

export async function stateOn(host: PrivateLibvirtd, guest: string): Promise<string> {
  const { domains } = await connectionTo(host);
  try {
    return (await domains.state(await domains.lookupByName(guest))).state;
  } catch (error) {
    if ((error as { code?: string }).code === "VIR_ERR_NO_DOMAIN") return "undefined";
    throw error;
  }
}

export async function monitor(host: PrivateLibvirtd, guest: string, line: string): Promise<string> {
  const libvirt = await connectionTo(host);
  const domain = await libvirt.domains.lookupByName(guest);
  return String(await libvirt.monitor.execute(domain, "human-monitor-command", { "command-line": line })).trim();
}

export async function markRun(host: PrivateLibvirtd, guest: string): Promise<void> {
  await monitor(host, guest, `o /b ${markPort} 1`);
}

export async function hasBootedSinceMark(host: PrivateLibvirtd, guest: string): Promise<boolean> {
  return !(await monitor(host, guest, `i /b ${markPort}`)).endsWith("01");
}

export async function observe(host: PrivateLibvirtd, guest: string): Promise<Observation> {
  const libvirt = await connectionTo(host);
  const domain = await libvirt.domains.lookupByName(guest);
  const { state } = await libvirt.domains.state(domain);
  const persistent = aspectsOf("persistent", await libvirt.domains.xml(domain, { inactive: true }));
  const always = { state, ...persistent, ...(await historyOf(libvirt, domain)) };
  if (state !== "running") return always;
  const live = await libvirt.domains.xml(domain);
  const devices = (await libvirt.monitor.execute(domain, "query-block")) as BlockDevice[];
  const disks = devices.flatMap(({ inserted }) => (inserted?.ro === false ? inserted : []));
  const bitmaps = disks.flatMap((disk) => disk["dirty-bitmaps"] ?? []);
  // QEMU caches the image's metadata, so another process would not see what a block job has written.
  await monitor(host, guest, `${qemuIo} flush`);
  const reads = Array.from({ length: 12 }, (_, block) => ["-c", `read -v ${64 * block}k 1`]).flat();
  const { stdout } = await host.run(
    "qemu-io",
    "-Ur",
    "--object",
    keyObject,
    ...reads,
    "--image-opts",
    imageOptions(live),
  );
  return {
    ...always,
    ...aspectsOf("live", live),
    rebooted: String(await hasBootedSinceMark(host, guest)),
    variable: await monitor(host, guest, `xp /1bx ${variableAddress}`),
    data: (stdout.match(/(?<=^\w{8}: +)\w\w/gm) ?? []).join(" "),
    size: String((await libvirt.domains.blockInfo(domain, "vda")).capacityBytes),
    bitmaps: namesOf(bitmaps.filter(({ persistent, inconsistent }) => persistent && !inconsistent)),
    "snapshots in images": namesOf(disks.flatMap(({ image }) => image.snapshots ?? [])),
  };
}

/** Opens the first disk. A block commit locks the images between its top and its base even against `-U`. */
function imageOptions(xml: string): string {
  const [top, ...below] =
    xml
      .slice(0, xml.indexOf("</disk>"))
      .split("<mirror")[0]
      ?.match(/(?<=<source file=')[^']+/g) ?? [];
  const unlocked = below.slice(1).map((_, depth) => `${"backing.".repeat(depth + 1)}file.locking=off`);
  return [
    `file.filename=${top}`,
    ...unlocked,
    ...(xml.includes("<encryption") ? ["encrypt.key-secret=key"] : []),
  ].join();
}

function namesOf(items: readonly { readonly name?: string }[]): string {
  return items
    .map(({ name }) => name)
    .sort()
    .join(", ");
}

export async function historyOf({ snapshots, checkpoints }: Connection, domain: Domain): Promise<Observation> {
  const parentIn = (xml: string) => /<parent>\s*<name>([^<]+)/.exec(xml)?.[1] ?? "nothing";
  const ofSnapshots = (await snapshots.list(domain)).map(async (each) => ({
    name: `${each.name} after ${parentIn(await snapshots.xml(each))}${(await snapshots.isCurrent(each)) ? " (current)" : ""}`,
  }));
  const ofCheckpoints = async () =>
    Promise.all(
      (await checkpoints.list(domain)).map(async (each) => ({
        name: `${each.name} after ${parentIn(await checkpoints.xml(each))}`,
      })),
    );
  return { snapshots: namesOf(await Promise.all(ofSnapshots)), checkpoints: namesOf(await ofCheckpoints()) };
}

function aspectsOf(view: string, xml: string): Observation {
  const parse = parseXml(xml);
  if (!parse.ok) throw new Error(parse.problem.message);
  const aspects: Observation = {};
  for (const element of elementsOf(parse.root).flatMap((each) => (each.name === "devices" ? elementsOf(each) : each))) {
    // A migration drops the implied controller from the live XML.
    if (element.attributes.get("model") === "pci-root") continue;
    const key = `${view} ${element.name} ${childNamed(element, "target")?.attributes.get("dev") ?? ""}`.trim();
    aspects[key] = (aspects[key] ?? "") + canonical(element);
  }
  return aspects;
}

/** Omits what libvirt generates for each process, and the format of an empty drive, which a migration drops. */
function canonical(element: XmlElement): string {
  if (["alias", "seclabel"].includes(element.name)) return "";
  const attributes = [...element.attributes].filter(
    ([name, value]) => name !== "index" && name !== "tray" && value !== "raw",
  );
  const parts = [
    ...attributes.map((pair) => pair.join("=")).sort(),
    textOf(element),
    ...elementsOf(element).map(canonical),
  ];
  const content = parts.filter(Boolean).join(" ");
  return content === "" && ["source", "backingStore"].includes(element.name) ? "" : `${element.name}(${content})`;
}
