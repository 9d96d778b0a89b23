/** File access for policy functions. Each returns undefined for a missing file. */
import { createHash } from "node:crypto";
import {
  accessSync,
  constants,
  lstatSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  statfsSync,
  statSync,
} from "node:fs";
import type { FileDetails, PolicyWorld } from "@berth/policy";
import { readBytes } from "@berth/runtime/state/read-file";

type Answer<Name extends keyof PolicyWorld> = NonNullable<PolicyWorld[Name]>;

/** Follows symbolic links. */
export const fileStatus: Answer<"fileStatus"> = (path) => {
  const status = answerOf(() => statSync(path, { throwIfNoEntry: false }));
  if (status === undefined) return undefined;
  const kind = status.isFile() ? "file" : status.isDirectory() ? "directory" : "other";
  const executable =
    (status.mode & 0o111) !== 0 && (answerOf(() => accessSync(path, constants.X_OK) === undefined) ?? false);
  return { kind, sizeBytes: status.size, executable };
};

/** Does not follow a symbolic link, but reports its target. */
export const fileDetails: Answer<"fileDetails"> = (path) => {
  const status = answerOf(() => lstatSync(path, { throwIfNoEntry: false }));
  if (status === undefined) return undefined;
  return {
    sizeBytes: status.size,
    mode: status.mode,
    uid: status.uid,
    gid: status.gid,
    inode: status.ino,
    links: status.nlink,
    device: status.dev,
    accessedSeconds: Math.floor(status.atimeMs / 1000),
    modifiedSeconds: Math.floor(status.mtimeMs / 1000),
    changedSeconds: Math.floor(status.ctimeMs / 1000),
    ...(status.isSymbolicLink() && { link: linkOf(path) }),
  };
};

function linkOf(path: string): NonNullable<FileDetails["link"]> {
  const text = answerOf(() => readlinkSync(path)) ?? "";
  return { text, target: answerOf(() => realpathSync(path)) ?? text };
}

export const directoryNames: Answer<"folderNames"> = (path) => answerOf(() => readdirSync(path));

/** Returns the free space available to unprivileged users. */
export const freeKibibytes: Answer<"freeKibibytes"> = (path) => {
  const disk = answerOf(() => statfsSync(path));
  return disk === undefined ? undefined : Math.floor((disk.bavail * disk.bsize) / 1024);
};

export const digest: Answer<"digest"> = (name, of) => {
  if ("text" in of) return createHash(name).update(of.text).digest("hex");
  return answerOf(() => createHash(name).update(readBytes(of.file, "hashed")).digest("hex"));
};

/**
 * Returns undefined if the file operation fails for any reason, such as a NUL in the name or an unreadable directory.
 */
function answerOf<T>(ask: () => T): T | undefined {
  try {
    return ask();
  } catch {
    return undefined;
  }
}
