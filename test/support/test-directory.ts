/**
 * Temporary directories that Vitest removes. It runs clean-up hooks in reverse order of registration, so create the
 * directory before registering the hook that stops whatever writes to it. The mode is 0700.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, onTestFinished } from "vitest";

/** Call this in a test or in `beforeEach`. The directory is removed when the test ends, after `afterEach`. */
export function testDirectory(): string {
  return temporaryDirectory(onTestFinished);
}

/** Call this at the top level of a file or `describe` block. The directory is removed after its last test. */
export function suiteDirectory(): string {
  return temporaryDirectory(afterAll);
}

function temporaryDirectory(onEnd: (remove: () => void) => void): string {
  // The prefix is short because the path of a Unix socket is limited to 107 bytes.
  const directory = mkdtempSync(join(tmpdir(), "berth-"));
  onEnd(() => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
  return directory;
}
