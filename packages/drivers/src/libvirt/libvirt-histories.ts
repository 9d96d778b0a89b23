/** libvirt keeps snapshot and checkpoint metadata on one host, and neither migrates it nor reports its changes. */

import { type FSWatcher, readdirSync, watch } from "node:fs";
import { promisify } from "node:util";
import { brotliCompress, brotliDecompressSync, constants } from "node:zlib";
import { childNamed, childrenNamed, descend, parseXml, withDomainName, writtenDisks } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";
import type { Connection, Domain } from "node-libvirt";
import type { GuestHistories, GuestJobs, PackedHistory } from "../guest-histories.ts";
import { isLibvirtCode, libvirtFailure } from "./libvirt-failure.ts";

interface Entry {
  readonly name: string;
  readonly xml: string;
  readonly isCurrent?: boolean;
}

/** Parents come before their children. It is stored and sent as Brotli-compressed JSON. */
interface History {
  readonly version: 1;
  readonly snapshots: readonly Entry[];
  readonly checkpoints: readonly Entry[];
}

const metadataDirectories = ["/var/lib/libvirt/qemu/snapshot", "/var/lib/libvirt/qemu/checkpoint"];
/** Leaves room in one notice for the rest of the record. Entries are nearly equal, so thousands fit. */
const packedMax = 80_000;
const unpackedMax = 128 * 2 ** 20;
const none: PackedHistory = { packed: "", revertsTo: [] };

export class LibvirtHistories implements GuestHistories {
  readonly #reads: Connection;
  readonly #writes: () => Promise<Connection>;
  readonly #whenUnlocked: (guest: string) => Promise<void>;
  readonly #cache = new Map<string, { readonly names: string; readonly history: Promise<PackedHistory> }>();
  readonly #watchers = new Map<string, FSWatcher>();

  /** @param writes opens a read-write connection, on which libvirt also reveals display passwords */
  constructor(reads: Connection, writes: () => Promise<Connection>, whenUnlocked = async (_guest: string) => {}) {
    this.#whenUnlocked = whenUnlocked;
    this.#reads = reads;
    this.#writes = writes;
    void reads.closed.then(() => {
      for (const watcher of this.#watchers.values()) watcher.close();
    });
  }

  async read(guest: string): Promise<PackedHistory | undefined> {
    await this.#whenUnlocked(guest);
    try {
      const listed = await list(this.#reads, await this.#reads.domains.lookupByName(guest));
      const names = JSON.stringify(
        listed.map((entries) => entries.map(({ name, domain }) => name + domain.uuid).sort()),
      );
      if (this.#cache.get(guest)?.names !== names || this.#watchers.size === 0) this.#cache.delete(guest);
      if (listed.flat().length === 0) return none;
      const history = this.#cache.get(guest)?.history ?? this.#pack(listed);
      this.#cache.set(guest, { names, history });
      return await history;
    } catch (error) {
      this.#cache.delete(guest);
      if (isLibvirtCode(error, "VIR_ERR_NO_DOMAIN")) return undefined;
      // An entry was deleted after it had been listed.
      if (isLibvirtCode(error, "VIR_ERR_NO_DOMAIN_SNAPSHOT", "VIR_ERR_NO_DOMAIN_CHECKPOINT")) return this.read(guest);
      throw libvirtFailure(error);
    }
  }

  documents(packed: string): ReadonlyMap<string, string> {
    const { snapshots, checkpoints } = unpack(packed);
    return new Map([
      ...snapshots.map(({ name, xml }) => [`snapshot ${name}`, xml] as const),
      ...checkpoints.map(({ name, xml }) => [`checkpoint ${name}`, xml] as const),
    ]);
  }

  install(guest: string, packed: string, how: "add" | "replace"): Promise<void> {
    const wanted = unpack(packed);
    return this.#change(guest, async (libvirt, domain) => {
      const [snapshots, checkpoints] = await list(libvirt, domain);
      const isReplaced = how === "replace";
      const missing = wanted.snapshots.filter((each) => isReplaced || !isAmong(snapshots, each));
      // libvirt defines no snapshot of an inactive domain that has checkpoints.
      const areInTheWay = missing.length > 0 && !(await libvirt.domains.isActive(domain));
      const kept = checkpoints.filter((each) => !isReplaced && !(areInTheWay && isAmong(wanted.checkpoints, each)));
      for (const each of checkpoints)
        if (!kept.includes(each)) await libvirt.checkpoints.delete(each, { metadataOnly: true });
      for (const each of isReplaced ? snapshots : []) await libvirt.snapshots.delete(each, { metadataOnly: true });
      for (const { xml, isCurrent: current = false } of missing)
        await libvirt.snapshots.create(domain, withDomainName(xml, guest), { redefine: true, current });
      for (const { xml } of wanted.checkpoints.filter((each) => !isAmong(kept, each)))
        await libvirt.checkpoints.create(domain, withDomainName(xml, guest), { redefine: true });
    });
  }

  forgetSnapshots(guest: string, packed: string): Promise<void> {
    const recorded = unpack(packed).snapshots;
    return this.#change(guest, async ({ snapshots }, domain) => {
      for (const each of await snapshots.list(domain))
        if (isAmong(recorded, each)) await snapshots.delete(each, { metadataOnly: true });
    });
  }

  /** Reads libvirt's status file, because its job queries wait for the guest's process and for other jobs. */
  jobs(guest: string): GuestJobs | undefined {
    let status: string;
    try {
      status = readUtf8(`/run/libvirt/qemu/${guest}.xml`, "state");
    } catch {
      return undefined;
    }
    const parse = /<(?:blockjob|domainbackup) /.test(status) ? parseXml(status) : undefined;
    if (parse?.ok !== true) return { name: undefined, isCommitting: false, backupFiles: [] };
    const { root } = parse;
    const types = childrenNamed(childNamed(root, "blockjobs") ?? root, "blockjob").map(({ attributes }) =>
      attributes.get("type"),
    );
    const backup = descend(root, "backups", "domainbackup", "disks");
    return {
      name: backup === undefined ? `a block job (${types[0]})` : "a backup",
      isCommitting: types.some((type) => type?.endsWith("commit")),
      backupFiles: childrenNamed(backup ?? root, "disk").flatMap(
        (disk) => (childNamed(disk, "scratch") ?? childNamed(disk, "target"))?.attributes.get("file") ?? [],
      ),
    };
  }

  /** Watches libvirt's metadata files, which are in one directory for each domain. Only their names are used. */
  onChange(listener: (guest: string) => void): void {
    const changed = (guest: string) => {
      this.#cache.delete(guest);
      listener(guest);
    };
    for (const parent of metadataDirectories) {
      const follow = (guest: string) => this.#watch(`${parent}/${guest}`, () => changed(guest));
      const isWatched = this.#watch(parent, (guest) => {
        follow(guest);
        changed(guest);
      });
      if (isWatched) for (const guest of readdirSync(parent)) follow(guest);
    }
  }

  #watch(directory: string, listener: (name: string) => void): boolean {
    this.#watchers.get(directory)?.close();
    this.#watchers.delete(directory);
    try {
      this.#watchers.set(
        directory,
        watch(directory, { persistent: false }, (_, name) => name && listener(name)).on("error", () => {}),
      );
      return true;
    } catch {
      return false;
    }
  }

  async #change(guest: string, work: (libvirt: Connection, domain: Domain) => Promise<void>): Promise<void> {
    try {
      const libvirt = await this.#writes();
      await work(libvirt, await libvirt.domains.lookupByName(guest));
    } catch (error) {
      throw libvirtFailure(error);
    } finally {
      this.#cache.delete(guest);
    }
  }

  async #pack(listed: Awaited<ReturnType<typeof list>>): Promise<PackedHistory> {
    const libvirt = await this.#writes();
    const [snapshots, checkpoints]: [Entry[], Entry[]] = [[], []];
    for (const each of listed[0]) {
      const isCurrent = (await libvirt.snapshots.isCurrent(each)) === 1;
      snapshots.push({ name: each.name, xml: await libvirt.snapshots.xml(each, { secure: true }), isCurrent });
    }
    for (const each of listed[1])
      checkpoints.push({ name: each.name, xml: await libvirt.checkpoints.xml(each, { secure: true }) });
    const text = JSON.stringify({
      version: 1,
      snapshots: parentsFirst(snapshots),
      checkpoints: parentsFirst(checkpoints),
    } satisfies History);
    const packed = (
      await promisify(brotliCompress)(text, { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } })
    ).toString("base64");
    if (packed.length > packedMax)
      throw new AgentError(
        "OPERATION_FAILED",
        "it has too many snapshots and checkpoints for a state record; delete some",
      );
    return { packed, revertsTo: [...new Set(snapshots.flatMap(imagesAfterRevert))].sort() };
  }
}

function list({ snapshots, checkpoints }: Connection, domain: Domain) {
  return Promise.all([snapshots.list(domain), checkpoints.list(domain)]);
}

/** libvirt's own topological listing fails while a snapshot is being created. */
function parentsFirst(entries: readonly Entry[]): readonly Entry[] {
  const children = Map.groupBy(
    entries.toSorted((a, b) => (a.name < b.name ? -1 : 1)),
    ({ xml }) => /^ {2}<parent>\s*<name>([^<]*)/m.exec(xml)?.[1],
  );
  const ordered = new Set(children.get(undefined));
  // The iteration also visits the entries that are added meanwhile.
  for (const { xml } of ordered)
    for (const child of children.get(/<name>([^<]*)/.exec(xml)?.[1]) ?? []) ordered.add(child);
  return [...new Set([...ordered, ...entries])];
}

function isAmong(entries: readonly { readonly name: string }[], { name }: { readonly name: string }): boolean {
  return entries.some((each) => each.name === name);
}

function unpack(packed: string): History {
  if (packed === "") return { version: 1, snapshots: [], checkpoints: [] };
  const history: History = JSON.parse(
    String(brotliDecompressSync(Buffer.from(packed, "base64"), { maxOutputLength: unpackedMax })),
  );
  if (history.version === 1) return history;
  throw new AgentError("OPERATION_FAILED", "a later release has recorded its snapshots; upgrade Berth on this host");
}

function imagesAfterRevert({ xml }: Entry): readonly string[] {
  const parse = xml.includes("snapshot='external'") ? undefined : parseXml(xml);
  const domain = parse?.ok === true ? childNamed(parse.root, "domain") : undefined;
  return domain === undefined ? [] : writtenDisks(domain).map(({ source }) => source.place);
}
