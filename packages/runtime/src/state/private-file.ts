import { closeSync, fstatSync, openSync, rmSync, writeFileSync } from "node:fs";
import { AgentError } from "../agent-error.ts";

/**
 * Creates a file that only its owner can read. FAT and some shares ignore the mode, so it is checked before the write.
 *
 * @param remedy what to do if other users could read the file; undefined if the content is encrypted
 * @throws AgentError REFUSED, and the file system's errors
 */
export function createPrivateFile(path: string, content: string, remedy: string | undefined): void {
  const file = openSync(path, "wx", 0o600);
  try {
    const mode = fstatSync(file).mode & 0o777;
    if (remedy !== undefined && (mode & 0o044) !== 0) {
      const message = `other users could read ${path}, because its file system gives it the mode ${mode.toString(8)}`;
      throw new AgentError("REFUSED", message, { remedy });
    }
    writeFileSync(file, content, { flush: true });
  } catch (error) {
    rmSync(path, { force: true });
    throw error;
  } finally {
    closeSync(file);
  }
}
