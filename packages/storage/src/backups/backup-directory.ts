/**
 * One fleet's folder in the backup directory. It has `UUID/TIME-JOB/` for each backup of a guest, and `hosts/HOST/` for
 * those of the machines. Only child processes touch it, because it may hang. Only `berth backup setup` creates it, and
 * its marker names each set-up that has chosen it, so nothing is written below a mount point that has lost its mount.
 */

import type { Backup, BackupCheck, Catalog, Folder } from "@berth/records/backups/catalog";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import { runTool, ToolError, type ToolOptions } from "../run-tool.ts";
import { catalogScript, ownersFile, parseCatalog, parsed, suspectFile } from "./catalog-files.ts";

/** `stamp` is the id of the last set-up, and `earlier` has those before it, newest first. */
const markerSchema = z.object({ stamp: z.string(), earlier: z.array(z.string()).default([]) });

/**
 * What shows that a folder is on the fleet's own storage: the id of the set-up in force or, for a set-up without an id,
 * the backup of another machine than `besides`.
 */
export type FolderProof = { readonly setUp: string } | { readonly besides: string };

const marker = "berth-backups.json";
const [absentCode, unprovenCode] = [90, 91];
/** A host that was away for this many set-ups makes no backup until it has the newest setting. */
const earlierMax = 32;
/** No account has this id, whereas `nobody` owns what root writes under NFS `root_squash`. */
const strangerId = 65_533;
/** A share can be slow to respond while a copy saturates it. */
const timeoutMs = 120_000;
/** A copy ends after seven days, so an older mark of a reader was left by a crash. */
const readerMinutes = 8 * 24 * 60;

export class BackupDirectory {
  readonly path: string;
  readonly #proof: () => FolderProof | undefined;

  constructor(path: string, proof: () => FolderProof | undefined = () => undefined) {
    this.path = path;
    this.#proof = proof;
  }

  pathOf({ uuid, name }: Folder, file?: string): string {
    return [this.path, uuid, name, file ?? []].flat().join("/");
  }

  /** Creates the folder in an existing directory, and adds a set-up to its marker. */
  async prepare(stamp: string): Promise<void> {
    await this.#shell('[ -d "$1" ] || { mkdir "$1"; chmod 700 "$1" || true; }', [this.path]);
    const { stamp: last, earlier = [] } = (await this.#readMarker()) ?? {};
    await this.#writeMarker([stamp, ...(last === undefined ? [] : [last]), ...earlier]);
  }

  /** Takes {@link prepare} back, even if that has failed halfway. */
  async withdraw(stamp: string): Promise<void> {
    const { stamp: last, earlier = [] } = (await this.#readMarker()) ?? {};
    await this.#shell('rm -f "$1.new"', [`${this.path}/${marker}`]);
    if (last === stamp && earlier.length > 0) return this.#writeMarker(earlier);
    if (last === stamp) await this.#shell('rm "$1"', [`${this.path}/${marker}`]);
    await this.#shell('rmdir "$1" || true', [this.path]);
  }

  async #readMarker() {
    const text = await this.#shell('[ ! -e "$1" ] || cat "$1"', [`${this.path}/${marker}`]);
    return markerSchema.safeParse(parsed(text)).data;
  }

  async #writeMarker([stamp, ...earlier]: readonly string[]): Promise<void> {
    const input = `${JSON.stringify({ version: 1, stamp, earlier: earlier.slice(0, earlierMax) })}\n`;
    const script = 'cd "$1"; cat >"$2.new"; sync "$2.new"; mv "$2.new" "$2"; sync . ..';
    await this.#shell(script, [this.path, marker], { input });
  }

  async requireUsable(): Promise<void> {
    await this.#run(":", []);
  }

  /**
   * Whether another user can read an image, or the marker, which is created like every new image. A share may ignore
   * modes either way.
   */
  async isExposed(): Promise<boolean> {
    const script = `stat -c %a . "$1"; as="setpriv --reuid=$2 --regid=$2 --clear-groups"
      image=$($as find -L . -maxdepth 3 -name '*.qcow2' -readable -print -quit 2>/dev/null || :)
      $as head -c 1 "\${image:-$1}" >/dev/null 2>&1 || exit 0; echo read`;
    const [folder = "", file = "", read] = (await this.#run(script, [marker, String(strangerId)])).split("\n");
    // The group's and the others' right to enter the folder, shifted onto their right to read the file.
    return read === "read" || ((Number.parseInt(folder, 8) << 2) & Number.parseInt(file, 8) & 0o044) !== 0;
  }

  /** Reads the folder of one UUID. */
  async catalog(uuid: string): Promise<Catalog> {
    return parseCatalog(uuid, await this.#readAll(catalogScript, [uuid]));
  }

  /** Returns each UUID that has a folder, with a value that changes whenever a file is added to one of its backups. */
  async stamps(): Promise<ReadonlyMap<string, string>> {
    // An operator may have moved a guest's folder to a larger disk, and left a link.
    const script = `find -L . -ignore_readdir_race -mindepth 1 -maxdepth 2 -path './*-*-*-*-*' -type d -printf '%P %T@\\n' |
      awk -F '[/ .]' '{ count[$1]++; sum[$1] += $(NF - 1) % 1e6 + substr($NF, 1, 6) } END { for (each in count) printf "%s %d.%.0f\\n", each, count[each], sum[each] }'`;
    const lines = (await this.#readAll(script, [])).match(/^[\da-f-]{36} \S+$/gim) ?? [];
    return new Map(lines.map((line) => line.split(" ") as [string, string]));
  }

  /**
   * Returns the UUIDs with a manifest that may be of a guest of this name.
   * @param onlyEnds reads only the first and the last manifest of each, and so misses a name that it had in between
   */
  async uuidsMentioning(guest: string, onlyEnds: boolean): Promise<readonly string[]> {
    const ends = String.raw`for path; do [ ! -e "$path/manifest.json" ] || { echo "$path"; break; }; done
      for path in $(printf '%s\n' "$@" | tac); do [ ! -e "$path/manifest.json" ] || { echo "$path"; break; }; done`;
    const script = `name=$1; for each in *-*-*-*-*; do set -- "$each"/*Z-*; ${onlyEnds ? ends : `printf '%s\\n' "$@"`}; done |
      sed 's|$|/manifest.json|' | { xargs -r -d '\\n' grep -lsF -- "$name" || true; } | cut -d / -f 1 | uniq`;
    return (await this.#readAll(script, [JSON.stringify(guest)])).match(/^[\da-f-]{36}$/gim) ?? [];
  }

  /** Removes the files of a backup that has no manifest yet. */
  async empty({ uuid, name }: Folder, signal: AbortSignal): Promise<void> {
    await this.#run('[ -e "$1/manifest.json" ] || rm -f "$1"/*', [`${uuid}/${name}`], { signal });
  }

  markSuspect({ uuid, name }: Folder): Promise<void> {
    return this.write(`${uuid}/${name}/${suspectFile}`, `${JSON.stringify({ version: 1 })}\n`);
  }

  /** Fails if the folder exists, so that no two hosts write to one. */
  async create({ uuid, name }: Folder, signal: AbortSignal): Promise<void> {
    const script = `if [ -L "$1" ] && [ -z "$(ls "$1"/*/manifest.json 2>/dev/null)" ]; then
        echo "the link $1 leads to no backup; mount its target, or remove the link" >&2; exit 1
      fi
      mkdir -p "$1"; mkdir "$1/$2"`;
    await this.#run(script, [uuid, name], { signal });
  }

  /** Atomic and durable. @param file its path inside the fleet's folder */
  async write(file: string, input: string, signal?: AbortSignal): Promise<void> {
    const script = 'cat >"$1.$$"; sync "$1.$$"; mv "$1.$$" "$1"; folder=$(dirname "$1"); sync "$folder" "$folder/.." .';
    await this.#run(script, [file], { input, ...(signal && { signal }) });
  }

  read(file: string): Promise<string> {
    return this.#readAll('cat -- "$1"', [file]);
  }

  writeCheck({ uuid, name }: Folder, check: BackupCheck): Promise<void> {
    return this.write(`${uuid}/${name}/check.json`, `${JSON.stringify(check)}\n`);
  }

  /** Stores the owners of those backups of one UUID whose manifests state none. */
  writeOwners(uuid: string, backups: readonly Backup[]): Promise<void> {
    const owners = Object.fromEntries(backups.flatMap(({ name, guestId, owner }) => (guestId ? [] : [[name, owner]])));
    return this.write(`${uuid}/${ownersFile}`, `${JSON.stringify({ version: 1, owners }, null, 2)}\n`);
  }

  /**
   * Keeps every fleet's retention from deleting these backups. A reader first marks and then looks for the manifest,
   * and a deletion does the reverse, so one of them sees the other. A read-only directory gets no marks.
   */
  async keepWhileReading(folders: readonly Folder[], jobId: string): Promise<AsyncDisposable> {
    const args = [`reading-${jobId}`, ...folders.map(({ uuid, name }) => `${uuid}/${name}`)];
    const script = 'mark=$1; shift; for each; do touch "$each/$mark" || true; ls "$each/manifest.json"; done';
    const release = () =>
      this.#run('mark=$1; shift; for each; do rm -f "$each/$mark"; done', args).then(ignore, ignore);
    await this.#run(script, args).catch((error: unknown) => release().then(() => Promise.reject(error)));
    return { [Symbol.asyncDispose]: release };
  }

  /** @returns false if a restore is reading the backup */
  async remove({ uuid, name }: Folder): Promise<boolean> {
    const script = `[ -d "$1/$2" ] || exit 0; cd "$1/$2"
      is_read() { [ -n "$(find . -name 'reading-*' -mmin -${readerMinutes})" ]; }
      if is_read; then echo read; exit; fi
      if [ -e manifest.json ]; then
        mv manifest.json expired.json; sync .
        if is_read; then mv expired.json manifest.json; echo read; exit; fi
      fi
      cd ../..; rm -rf "$1/$2"; rmdir "$1" 2>/dev/null || true`;
    return (await this.#run(script, [uuid, name], { timeoutMs: 30 * timeoutMs })) === "";
  }

  /** Stores a backup of a machine, and keeps only its last ones. Their serials order them. */
  async writeHostBackup(host: string, text: string, kept: number): Promise<void> {
    const names = await this.hostBackups(host);
    const serial = Number.parseInt(names[0]?.split("/").at(-1) ?? "0", 10) + 1;
    await this.#run('mkdir -p "$1"', [hostFolder(host)]);
    await this.write(`${hostFolder(host)}/${String(serial).padStart(8, "0")}.backup`, text);
    if (names.length >= kept) await this.#run('rm -f -- "$@"', names.slice(kept - 1));
  }

  /** Newest first. */
  async hostBackups(host: string): Promise<readonly string[]> {
    const names = await this.#run('[ ! -d "$1" ] || ls "$1"', [hostFolder(host)]);
    return (names.match(/^\d{8}\.backup$/gm) ?? []).map((name) => `${hostFolder(host)}/${name}`).reverse();
  }

  /** The output can be longer than what `runTool` keeps. */
  async #readAll(script: string, args: readonly string[], options: ToolOptions = {}): Promise<string> {
    const parts: string[] = [];
    await this.#run(script, args, { ...options, onOutput: (text) => parts.push(text) });
    return parts.join("");
  }

  #run(script: string, args: readonly string[], options: ToolOptions = {}): Promise<string> {
    const proof = this.#proof();
    const [test, word] =
      proof === undefined
        ? [":", ""]
        : "setUp" in proof
          ? [`grep -qF -- "$2" ${marker}`, JSON.stringify(proof.setUp)]
          : ['ls -d hosts/* 2>/dev/null | grep -qvxF -- "$2"', hostFolder(proof.besides)];
    const enter = `[ -e "$1/${marker}" ] || exit ${absentCode}; cd "$1"; ${test} || exit ${unprovenCode}; shift 2`;
    return this.#shell(`${enter}; ${script}`, [this.path, word, ...args], options);
  }

  async #shell(script: string, args: readonly string[], options: ToolOptions = {}): Promise<string> {
    try {
      return await runTool(["sh", "-ec", `umask 077; ${script}`, "sh", ...args], { timeoutMs, ...options });
    } catch (error) {
      options.signal?.throwIfAborted();
      if (!(error instanceof ToolError)) throw error;
      const problem = problems[error.exit] ?? `cannot be used: ${error.output.trim().slice(-300) || error.summary}`;
      throw new AgentError("OPERATION_FAILED", `${this.path} ${problem}`);
    }
  }
}

const problems: Readonly<Partial<Record<ToolError["exit"], string>>> = {
  [absentCode]: "is missing or unreadable; mount the backup storage",
  [unprovenCode]: "is not on the storage that was set up; mount that, or repeat `berth backup setup`",
  timeout: "does not respond",
};

const ignore = () => {};
const hostFolder = (host: string) => `hosts/${encodeURIComponent(host).replace(/^\./, "%2E")}`;
