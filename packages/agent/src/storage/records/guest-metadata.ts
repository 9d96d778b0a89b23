/** Changes what libvirt keeps about a guest. A copy of anything that is removed stays in `STATE_DIR/replaced/UUID`. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { GuestId } from "@berth/claims";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import type { HistoryPorts } from "@berth/records/ports";
import type { DefinedDomain } from "@berth/records/start/leftovers";
import { uuidIn } from "@berth/records/written-disks";
import type { HostContext } from "../../core/host-context.ts";
import { taskOf } from "../../core/tasks.ts";

interface Dependencies extends Pick<HostContext, "config" | "eventLog"> {
  readonly hypervisors: { of(guest: GuestId): Promise<Hypervisor> };
}

export class GuestMetadata {
  readonly ports: HistoryPorts = {
    readHistory: (guest) => taskOf(async () => (await this.#deps.hypervisors.of(guest)).histories?.read(guest)),
    installHistory: (guest, { packed }, how) => taskOf(() => this.installHistory(guest, packed, how)),
  };
  readonly #deps: Dependencies;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  async installHistory(guest: GuestId, packed: string, how: "add" | "replace"): Promise<void> {
    await installHistory(await this.#deps.hypervisors.of(guest), guest, packed, how, this.#deps.config.stateDir);
  }

  async removeDefinition(domain: DefinedDomain): Promise<void> {
    const { hypervisors, config, eventLog } = this.#deps;
    const directory = await undefineWithCopy(await hypervisors.of(domain.name), domain, config.stateDir);
    const text = `the superseded definition of ${domain.name} was removed from this host; a copy is in ${directory}`;
    if (directory !== undefined) eventLog.write({ level: "info", code: "DEFINITION", guest: domain.name, text });
  }
}

export async function installHistory(
  { histories }: Hypervisor,
  guest: GuestId,
  packed: string,
  how: "add" | "replace",
  stateDir: string,
): Promise<void> {
  const current = await histories?.read(guest);
  if (histories === undefined || current === undefined || current.packed === packed) return;
  // Earlier releases left snapshots behind, so this host may have the only metadata of one.
  const kept = histories.documents(packed);
  const dropped = [...histories.documents(current.packed)].filter(
    ([name]) => name.startsWith("snapshot") && !kept.has(name),
  );
  if (how === "replace" && dropped[0] !== undefined) await saveCopies(stateDir, uuidIn(dropped[0][1]), dropped);
  await histories.install(guest, packed, how);
}

/** @returns the directory of the copy, or undefined if the domain is gone, runs, or has another UUID by now */
export async function undefineWithCopy(
  hypervisor: Hypervisor,
  { name, uuid }: DefinedDomain,
  stateDir: string,
): Promise<string | undefined> {
  const xml = (await hypervisor.domainXml([name], "active", { fresh: new Set([name]) })).texts.get(name);
  if (xml === undefined || uuidIn(xml) !== uuid || /^<domain\b[^>]*\sid=/.test(xml)) return undefined;
  const { histories } = hypervisor;
  const history = histories?.documents((await histories.read(name))?.packed ?? "") ?? [];
  const directory = await saveCopies(stateDir, uuid, [["domain", xml], ...history]);
  await hypervisor.perform({ kind: "undefine-domain", domain: name, tag: "live", reason: "it is superseded" });
  return directory;
}

export async function saveCopies(
  stateDir: string,
  uuid: string,
  documents: readonly (readonly [string, string])[],
): Promise<string> {
  const directory = join(stateDir, "replaced", encodeURIComponent(uuid));
  await mkdir(directory, { recursive: true, mode: 0o700 });
  for (const [name, xml] of documents)
    await writeFile(join(directory, `${name.replace(/[ /]/g, "-").slice(0, 120)}.xml`), xml, {
      mode: 0o600,
      flush: true,
    });
  return directory;
}
