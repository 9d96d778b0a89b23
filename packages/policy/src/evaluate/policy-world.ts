import type { JsonParse } from "./json-value.ts";

export interface FileStatus {
  readonly kind: "file" | "directory" | "other";
  readonly sizeBytes: number;
  readonly executable: boolean;
}

/** `encoding` is set unless the file is plain UTF-8, for example to `UTF-16LE`. */
export type FileRead =
  | { readonly ok: true; readonly text: string; readonly encoding?: string }
  /** `garbled` is set if only the encoding is at fault. It is the text with a mark for each invalid byte. */
  | { readonly ok: false; readonly error: string; readonly garbled?: string };

/** As `lstat` returns them, without following symbolic links. Times are whole seconds since the Unix epoch. */
export interface FileDetails {
  readonly sizeBytes: number;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly inode: number;
  readonly links: number;
  /** ID of the device that contains the file. */
  readonly device: number;
  readonly accessedSeconds: number;
  readonly modifiedSeconds: number;
  readonly changedSeconds: number;
  /** For a symbolic link: its literal contents, and its fully resolved target. */
  readonly link?: { readonly text: string; readonly target: string };
}

export type CommandStream = "both" | "stdout" | "stderr";

export interface CommandResult {
  readonly ok: boolean;
  readonly output: string;
  /** Absent if the command could not be started or was killed by a signal. */
  readonly exitCode?: number;
}

export interface ServerQuestion {
  readonly hosts: readonly string[];
  readonly port: string;
  readonly query: string;
  /** Maximum size of each response. With 0, a successful connection counts as a response. */
  readonly bytes: number;
}

export const digestNames = ["md5", "sha1", "sha256", "sha384", "sha512"] as const;
export type DigestName = (typeof digestNames)[number];

/**
 * The policy's access to the host, implemented by the caller. Methods are synchronous and report failure by return
 * value, never by throwing. An evaluation may repeat a call and expects the same result.
 */
export interface PolicyWorld {
  /** Reads a whole text file. `error` is a short human-readable phrase, such as `no such file`. */
  readFile(path: string): FileRead;
  /** Returns the status of a path, following symbolic links, or `undefined` if it does not exist. */
  fileStatus(path: string): FileStatus | undefined;
  /** Resolves a host name to its first address. @default absent: `host2ip` stays unresolved */
  resolveHost?(name: string): string | undefined;
  hostOfAddress?(address: string): string | undefined;
  /** @default absent: `getenv` finds no variable */
  environmentVariable?(name: string): string | undefined;
  /** Whether a host is in a netgroup. @default absent: hosts are in no netgroup */
  hostInNetgroup?(host: string, netgroup: string): boolean;
  /** Runs a command. Called only if the evaluation has `allowCommands`. `stream` defaults to `both`. */
  runCommand?(command: string, shell: "noshell" | "useshell" | "powershell", stream?: CommandStream): CommandResult;
  /** Returns each host's response, if any. The whole result is `undefined` if network access is not allowed. */
  askServers?(question: ServerQuestion): readonly (string | undefined)[] | undefined;
  /** Returns the metadata of a path. @default absent: functions that need it stay unresolved */
  fileDetails?(path: string): FileDetails | undefined;
  /** Lists a directory in any order, without `.` and `..`. Returns `undefined` if the directory does not exist. */
  folderNames?(path: string): readonly string[] | undefined;
  /** Returns the free space in KiB on the file system that contains the path. */
  freeKibibytes?(path: string): number | undefined;
  /** Returns the hexadecimal hash of a string or file, or `undefined` if the file cannot be read. */
  digest?(name: DigestName, of: { readonly text: string } | { readonly file: string }): string | undefined;
  /** @default absent: YAML is not supported */
  parseYaml?(text: string): JsonParse;
  /** Returns the offset of local time from GMT at the given time. @default 0 */
  secondsAheadOfGmt?(epochSeconds: number): number;
}

/** UTF-16 and byte order marks are rejected as in CFEngine, so that both tools can share the policy. */
export function readPolicyFile(world: PolicyWorld, path: string): FileRead {
  const file = world.readFile(path);
  if (!file.ok || file.encoding === undefined) return file;
  if (file.encoding.startsWith("UTF-16")) return { ok: false, error: "it is UTF-16; save it as UTF-8" };
  // Restore the byte order mark, so that the parser reports it with a position.
  return file.encoding.startsWith("UTF-8") ? { ok: true, text: `\uFEFF${file.text}` } : file;
}
