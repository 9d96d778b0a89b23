/** Saves a host's configuration directory for a backup, and restores it without replacing an operator's files. */

import { existsSync, mkdirSync, readdirSync, rmSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { readAgentConfig } from "@berth/runtime/config/config-reader";
import { decodeText } from "@berth/runtime/process/decoded-text";
import { declaredCodePage } from "@berth/runtime/process/xml-encoding";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readBytes } from "@berth/runtime/state/read-file";
import { decodeStoredText } from "@berth/runtime/state/stored-text";
import { z } from "zod";

export const configurationSchema = z.object({
  version: z.literal(1),
  files: z.array(
    z.object({
      name: z.string().refine((name) => !name.startsWith("/") && !name.split("/").includes("..")),
      mode: z.int().min(0).max(0o777),
      base64: z.string(),
      /** The file describes the old machine, or is a policy that the host did not follow. */
      isForReference: z.boolean(),
    }),
  ),
});

export type SavedFile = z.infer<typeof configurationSchema>["files"][number];

export const standardConfigFile = "/etc/berth/config.yaml";
/** The saved name of the main file, whatever `--config` calls it. */
const mainName = basename(standardConfigFile);
/** The installation writes these together with files outside the directory. */
const ofMachine = ["conf.d/watchdog.yaml", "conf.d/00-pinned-claims.yaml", "conf.d/00-refused-release.yaml"];
/** The record of this machine's watchdog device, and the history of a versioned directory. */
const omitted = /^watchdog$|(^|\/)\.git$/;
/** A larger file is an image or an archive. */
const fileBytesMax = 16 * 1024 * 1024;

/** Only /etc/berth is saved entirely, because another directory may have unrelated files. */
export function saveConfiguration(configFile: string, followsPush: boolean) {
  const directory = dirname(configFile);
  const [files, skipped]: [SavedFile[], string[]] = [[], []];
  const visit = (name: string, parents: readonly number[]) => {
    const path = pathOf(name, configFile);
    try {
      const status = statSync(path, { throwIfNoEntry: false });
      if (status === undefined || omitted.test(name) || parents.includes(status.ino)) return;
      if (status.isDirectory()) for (const each of readdirSync(path)) visit(join(name, each), [...parents, status.ino]);
      else if (!status.isFile() || status.size > fileBytesMax) skipped.push(path);
      else {
        const isForReference = ofMachine.includes(name) || (followsPush && name.startsWith("policy/"));
        // A file that its directory has hidden from other users stays hidden.
        const mode = status.mode & (isHidden(dirname(path), directory) ? 0o700 : 0o777);
        files.push({ name, mode, base64: readBytes(path, "state").toString("base64"), isForReference });
      }
    } catch {
      skipped.push(path);
    }
  };
  for (const name of configFile === standardConfigFile ? [""] : [mainName, "conf.d", "policy"]) visit(name, []);
  return { files, skipped };
}

/**
 * Installs the files that this machine lacks, and replaces the package's unedited main file. Nothing is installed if the
 * agent would then refuse its configuration. It can be repeated.
 *
 * @returns the files that are not in force
 */
export async function restoreConfiguration(files: readonly SavedFile[], configFile: string): Promise<SavedFile[]> {
  const differing = files
    .map((file) => ({ file, path: pathOf(file.name, configFile) }))
    .map((each) => ({ ...each, present: existsSync(each.path) ? readBytes(each.path, "state") : undefined }))
    .filter(({ file, present }) => {
      const saved = Buffer.from(file.base64, "base64");
      return !present?.equals(saved) && !present?.equals(inReadableEncoding(saved));
    });
  const installed: typeof differing = [];
  try {
    for (const each of differing) {
      const { file, path, present } = each;
      if (file.isForReference || (present !== undefined && !(file.name === mainName && isUnedited(present)))) continue;
      install(path, inReadableEncoding(Buffer.from(file.base64, "base64")), file.mode);
      installed.push(each);
    }
    if (installed.length > 0)
      await readAgentConfig({ env: {}, ...(configFile !== standardConfigFile && { file: configFile }) });
  } catch {
    for (const { path, present } of installed.splice(0)) {
      if (present === undefined) rmSync(path);
      else install(path, present, 0o644);
    }
  }
  return differing.filter((each) => !installed.includes(each)).map(({ file }) => file);
}

/** Release 0.5.0 has saved files in encodings that it guessed. They are installed as UTF-8. */
function inReadableEncoding(saved: Buffer): Buffer {
  const guessed = decodeText(saved).ok || declaredCodePage(saved) ? undefined : decodeStoredText(saved);
  return guessed?.ok && !guessed.text.includes("\0") ? Buffer.from(guessed.text) : saved;
}

function pathOf(name: string, configFile: string): string {
  return name === mainName ? configFile : join(dirname(configFile), name);
}

function isHidden(directory: string, top: string): boolean {
  return (
    (statSync(directory).mode & 0o001) === 0 || (directory.length > top.length && isHidden(dirname(directory), top))
  );
}

/** Whether the file has no setting but that of deploy/config.yaml. */
function isUnedited(content: Buffer): boolean {
  return String(content)
    .split("\n")
    .every((line) => /^\s*(#.*)?$|^socket_group: berth$/.test(line));
}

function install(path: string, content: Buffer, mode: number): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  writeFileAtomically(path, content, { draft: `${path}.berth-new`, permissions: { mode } });
}
