import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { descend, parseXml, textOf } from "@berth/domain-xml";
import type { AppliedDefinition } from "@berth/planner";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readBytesAsync, readUtf8 } from "@berth/runtime/state/read-file";

interface QuietDefinition {
  readonly record: AppliedDefinition;
  /** Its texts are the very strings that policy and the hypervisor's cache hold, so they cost nothing here. */
  readonly isShared: boolean;
}

/**
 * What policy put in force on this host, and what the hypervisor made of it: one file for each guest and network, by its UUID. They have
 * passwords of displays in them, so only their owner may read them. One that is lost or damaged is no harm: its definition is
 * looked at as for the first time. So nothing waits for the disk here.
 */
export class AppliedDefinitions {
  readonly #directory: string;
  readonly #quiet = new Map<string, QuietDefinition>();

  constructor(components: { readonly stateDir: string }) {
    this.#directory = join(components.stateDir, "applied");
  }

  /** The record, if it has exactly these texts and nothing waits for the next start: then nothing else has to be read. */
  quiet(uuid: string, stated: string, inactive: string): AppliedDefinition | undefined {
    this.readAhead(uuid, stated);
    const known = this.#quiet.get(uuid);
    const isSame = known?.record.stated === stated && known.record.applied === inactive;
    if (known?.isShared === false) {
      if (isSame) this.#quiet.set(uuid, { record: { ...known.record, stated, applied: inactive }, isShared: true });
      else this.#quiet.delete(uuid);
    }
    return isSame ? this.#quiet.get(uuid)?.record : undefined;
  }

  /** Reads what {@link quiet} will need. @returns whether that took a file */
  readAhead(uuid: string, stated: string): boolean {
    if (this.#quiet.has(uuid)) return false;
    const record = this.get(uuid);
    if (record?.stated === stated && record.running === undefined) this.#quiet.set(uuid, { record, isShared: false });
    return true;
  }

  /** Whether policy is in force in that definition, so that nothing is to be written; what runs may wait for its next start. */
  isInForce(uuid: string, stated: string, inactive: string): boolean {
    if (this.quiet(uuid, stated, inactive) !== undefined) return true;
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
    this.#quiet.delete(uuid);
    try {
      mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
      writeFileSync(`${file}.new`, `${checksummedLine(JSON.stringify(applied))}\n`, { mode: 0o600 });
      renameSync(`${file}.new`, file);
    } catch (cause) {
      throw new AgentError("STATE_FILE_UNAVAILABLE", `${file} cannot be written: ${reasonOf(cause)}`, { cause });
    }
  }

  /** The guest or network is gone. */
  forget(uuid: string): void {
    this.#quiet.delete(uuid);
    rmSync(this.#fileOf(uuid), { force: true });
  }

  /** Drops from memory what is no longer defined. */
  retain(uuids: ReadonlySet<string>): void {
    for (const uuid of this.#quiet.keys()) if (!uuids.has(uuid)) this.#quiet.delete(uuid);
  }

  async uuids(): Promise<readonly string[]> {
    const names = await readdir(this.#directory).catch(() => []);
    return names.flatMap((name) => /^([\w-]+)\.definition$/.exec(name)?.[1] ?? []);
  }

  /** Removes the file of a guest that was undefined by hand, and leaves a network's. */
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
