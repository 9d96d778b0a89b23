/** The outside as policy sees it: files, names, commands, always through the caller. */
import type { JsonParse } from "./json-value.ts";

/** What a file path leads to. */
export interface FileStatus {
  readonly kind: "file" | "directory" | "other";
  readonly sizeBytes: number;
  readonly executable: boolean;
}

/** A text, or why there is none. `encoding` is named where it is not plain UTF-8, such as `UTF-16LE`. */
export type FileRead =
  | { readonly ok: true; readonly text: string; readonly encoding?: string }
  | { readonly ok: false; readonly error: string };

/** What a name in a folder says of itself; symbolic links are not followed. Times are whole seconds since 1970. */
export interface FileDetails {
  readonly sizeBytes: number;
  /** Kind and permissions as in C's `st_mode`. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly inode: number;
  readonly links: number;
  /** Of the disk that the file lies on. */
  readonly device: number;
  readonly accessedSeconds: number;
  readonly modifiedSeconds: number;
  readonly changedSeconds: number;
  /** What a symbolic link says, and where it leads in the end. */
  readonly link?: { readonly text: string; readonly target: string };
}

/** Which of a command's streams is taken. */
export type CommandStream = "both" | "stdout" | "stderr";

/** What came of a command: `output` is what it wrote to the stream that was asked for. */
export interface CommandResult {
  readonly ok: boolean;
  readonly output: string;
  /** Absent where the command could not be run, or was ended by a signal. */
  readonly exitCode?: number;
}

/** The same question for several hosts, by TCP. */
export interface ServerQuestion {
  readonly hosts: readonly string[];
  readonly port: string;
  readonly query: string;
  /** Of each answer at most; with 0 the connection is answer enough. */
  readonly bytes: number;
}

/** Ways to shorten a text to a number that stands for it. */
export const digestNames = ["md5", "sha1", "sha256", "sha384", "sha512"] as const;
/** One of {@link digestNames}. */
export type DigestName = (typeof digestNames)[number];

/**
 * The outside as policy may look at it, implemented by the caller. Synchronous, and never throws: what cannot be had is a
 * value. One evaluation may ask the same question several times and expects the same answer.
 */
export interface PolicyWorld {
  /** Reads a whole text file. `error` is one phrase for a person, such as `no such file`. */
  readFile(path: string): FileRead;
  /** Follows symbolic links; `undefined` where nothing is there. */
  fileStatus(path: string): FileStatus | undefined;
  /** The first address of a host name. @default absent: `host2ip` stays unresolved */
  resolveHost?(name: string): string | undefined;
  /** The name of the host that has an address. @default absent: `ip2host` stays unresolved */
  hostOfAddress?(address: string): string | undefined;
  /** @default absent: `getenv` gives nothing */
  environmentVariable?(name: string): string | undefined;
  /** Whether a host name is in a netgroup. @default absent: in none */
  hostInNetgroup?(host: string, netgroup: string): boolean;
  /** Runs a command. Called only where the evaluation was given `allowCommands`. @param stream @default both */
  runCommand?(command: string, shell: "noshell" | "useshell" | "powershell", stream?: CommandStream): CommandResult;
  /** The answer of each host, where it gave one; `undefined` where asking is not allowed. */
  askServers?(question: ServerQuestion): readonly (string | undefined)[] | undefined;
  /** What a path says of itself. @default absent: such questions stay open */
  fileDetails?(path: string): FileDetails | undefined;
  /** The names in a folder, without `.` and `..`, in any order; `undefined` where there is no such folder. */
  folderNames?(path: string): readonly string[] | undefined;
  /** KiB that are free on the disk of a path. */
  freeKibibytes?(path: string): number | undefined;
  /** Hexadecimal. `undefined` for a file that cannot be read. */
  digest?(name: DigestName, of: { readonly text: string } | { readonly file: string }): string | undefined;
  /** Reads YAML. @default absent: it cannot be read */
  parseYaml?(text: string): JsonParse;
  /** How far the clock on the wall is ahead of GMT at a moment. @default 0 */
  secondsAheadOfGmt?(epochSeconds: number): number;
}

/** A file of policy. CFEngine reads no UTF-16 and no byte order mark there, and the same folder is to serve both. */
export function readPolicyFile(world: PolicyWorld, path: string): FileRead {
  const file = world.readFile(path);
  if (!file.ok || file.encoding === undefined) return file;
  if (file.encoding.startsWith("UTF-16")) return { ok: false, error: "it is UTF-16; save it as UTF-8" };
  // The parser says what is wrong with a mark, and where.
  return file.encoding.startsWith("UTF-8") ? { ok: true, text: `\uFEFF${file.text}` } : file;
}
