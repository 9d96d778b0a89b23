/** The first release, as a checkout of its own beside this one. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const checkout = fileURLToPath(new URL("../..", import.meta.url));
const released = "26da7e084d488f104e926d78c9a569aaefce6604";

/** Its directory, once `npm run test:setup -- upgrade` has installed it. */
export const releasedCheckout = join(tmpdir(), `berth-released-${released.slice(0, 10)}-${process.getuid?.()}`);

export function releasedCommitProblem(): string | undefined {
  const { status } = spawnSync("git", ["-C", checkout, "cat-file", "-e", `${released}^{commit}`]);
  return status === 0 ? undefined : `needs git and the history back to ${released.slice(0, 7)} (git fetch --unshallow)`;
}

export function installReleasedCheckout(): void {
  const draft = mkdtempSync(join(tmpdir(), "berth-released-"));
  try {
    const archive = execFileSync("git", ["-C", checkout, "archive", released], { maxBuffer: 1 << 28 });
    execFileSync("tar", ["-x", "-C", draft], { input: archive });
    execFileSync("npm", ["ci", "--omit=dev", "--prefer-offline", "--no-audit", "--no-fund"], { cwd: draft });
    renameSync(draft, releasedCheckout);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
