import { rmSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { descend, parseXml, textOf } from "@berth/domain-xml";
import type { AppliedDefinition } from "@berth/planner";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readBytesAsync, readUtf8 } from "@berth/runtime/state/read-file";

interface CachedDefinition {
  readonly record: AppliedDefinition;
  /** Whether the record shares its strings with the policy and the hypervisor's cache, and so uses no extra memory. */
  readonly isShared: boolean;
}

/** The files to which this process has written pending changes. Other instances may have cached them before that. */
const pendingFiles = new Set<string>();

/**
 * Stores, per guest and network, the definition that policy last applied and the hypervisor's normalized form of it.
 * There is one file per UUID, readable only by its owner because definitions contain display passwords. Files are not
 * synced: if one is lost or damaged, the definition is compared as if for the first time.
 */
export class AppliedDefinitions {
  readonly #directory: string;
  readonly #cache = new Map<string, CachedDefinition>();

  constructor(options: { readonly stateDir: string }) {
    this.#directory = join(options.stateDir, "applied");
  }

  /** Returns the record if both strings match exactly and no change is pending. Nothing else then needs to be read. */
  unchanged(uuid: string, stated: string, inactive: string): AppliedDefinition | undefined {
    this.readAhead(uuid, stated);
    const known = this.#cache.get(uuid);
    const isSame = known?.record.stated === stated && known.record.applied === inactive;
    if (known?.isShared === false) {
      if (isSame) this.#cache.set(uuid, { record: { ...known.record, stated, applied: inactive }, isShared: true });
      else this.#cache.delete(uuid);
    }
    return isSame ? this.#cache.get(uuid)?.record : undefined;
  }

  /** Caches the record that {@link unchanged} will need. @returns whether a file was read */
  readAhead(uuid: string, stated: string): boolean {
    if (pendingFiles.size > 0 && pendingFiles.has(this.#fileOf(uuid))) this.#cache.delete(uuid);
    if (this.#cache.has(uuid)) return false;
    const record = this.get(uuid);
    if (record?.stated === stated && record.running === undefined) this.#cache.set(uuid, { record, isShared: false });
    return true;
  }

  /** Whether the persistent definition already matches policy. The running guest may still need a restart to match. */
  isInForce(uuid: string, stated: string, inactive: string): boolean {
    if (this.unchanged(uuid, stated, inactive) !== undefined) return true;
    const found = this.get(uuid);
    return found?.stated === stated && found.applied === inactive;
  }

  get(uuid: string): AppliedDefinition | undefined {
    try {
      const text = readChecksummedLine(readUtf8(this.#fileOf(uuid), "state").trimEnd());
      return text === undefined ? undefined : (JSON.parse(text) as AppliedDefinition);
    } catch {
      return undefined;
    }
  }

  /** @throws AgentError STATE_FILE_UNAVAILABLE */
  put(uuid: string, applied: AppliedDefinition): void {
    const file = this.#fileOf(uuid);
    this.#cache.delete(uuid);
    pendingFiles[applied.running === undefined ? "delete" : "add"](file);
    try {
      writeFileAtomically(file, `${checksummedLine(JSON.stringify(applied))}\n`, { sync: "none" });
    } catch (cause) {
      throw new AgentError("STATE_FILE_UNAVAILABLE", `${file} cannot be written: ${reasonOf(cause)}`, { cause });
    }
  }

  forget(uuid: string): void {
    this.#cache.delete(uuid);
    pendingFiles.delete(this.#fileOf(uuid));
    rmSync(this.#fileOf(uuid), { force: true });
  }

  retain(uuids: ReadonlySet<string>): void {
    for (const uuid of this.#cache.keys()) if (!uuids.has(uuid)) this.#cache.delete(uuid);
  }

  async uuids(): Promise<readonly string[]> {
    const names = await readdir(this.#directory).catch(() => []);
    return names.flatMap((name) => /^([\w-]+)\.definition$/.exec(name)?.[1] ?? []);
  }

  /** Removes the file of a guest that was undefined manually. Files of networks are kept. */
  async discardGuest(uuid: string, isFormer: (guest: string) => boolean): Promise<void> {
    const text = readChecksummedLine(
      (await readBytesAsync(this.#fileOf(uuid), "state").then(String, () => "")).trimEnd(),
    );
    const parse = text === undefined ? undefined : parseXml((JSON.parse(text) as AppliedDefinition).applied);
    const name = parse?.ok === true && parse.root.name === "domain" ? descend(parse.root, "name") : undefined;
    if (name !== undefined && isFormer(textOf(name))) await rm(this.#fileOf(uuid), { force: true });
  }

  #fileOf(uuid: string): string {
    return `${this.#directory}/${encodeURIComponent(uuid)}.definition`;
  }
}
