/** Keeps a wrong password from locking the account, which ESXi by default does for 15 minutes after five failures. */
import { createHash } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { z } from "zod";
import { readLogin, type VsphereLogin } from "./login-file.ts";
import { VsphereFault } from "./vsphere-faults.ts";
import type { VsphereTarget } from "./vsphere-target.ts";

/** Exceeds the lockout, so that a correct password that was rejected during a lockout succeeds on the retry. */
const retryAfterMs = 30 * 60_000;

const refusalShape = z.object({ version: z.string(), at: z.number(), message: z.string() });
type Refusal = z.infer<typeof refusalShape>;

/** Keyed by server and login file. They outlive connections, since each convergence run reconnects on failure. */
const refusals = new Map<string, Refusal>();
const attempts = new Map<string, Promise<unknown>>();

/**
 * Calls `logIn`, unless the server recently rejected this version of the login file.
 *
 * @param stateDir where a rejection is recorded for other processes, such as the next `berth converge`
 * @throws AgentError HYPERVISOR_UNREACHABLE
 */
export function guardedLogin(
  target: VsphereTarget,
  stateDir: string | undefined,
  logIn: (login: VsphereLogin) => Promise<unknown>,
): Promise<void> {
  const { host, port, loginFile } = target;
  const key = createHash("sha256").update(`${host} ${port} ${loginFile}`).digest("hex").slice(0, 16);
  const file = stateDir === undefined ? undefined : join(stateDir, `vsphere-login-refused-${key}`);
  const attempt = async () => {
    const login = readLogin(loginFile);
    const isCurrent = (known?: Refusal) =>
      known?.version === login.version && Math.abs(Date.now() - known.at) < retryAfterMs;
    const earlier = [refusals.get(key), readRefusal(file)].find(isCurrent);
    if (earlier !== undefined) throw refused(earlier, loginFile);
    try {
      await logIn(login);
    } catch (error) {
      if (!(error instanceof VsphereFault) || error.fault !== "InvalidLogin") throw error;
      const refusal = { version: login.version, at: Date.now(), message: error.message };
      refusals.set(key, refusal);
      recordRefusal(file, refusal);
      throw refused(refusal, loginFile);
    }
    recordRefusal(file, undefined);
  };
  // Logins are serialized; otherwise each concurrently opened connection would use up an attempt.
  const next = (attempts.get(key) ?? Promise.resolve()).then(attempt, attempt);
  attempts.set(key, next);
  return next;
}

function readRefusal(file: string | undefined): Refusal | undefined {
  try {
    return file === undefined ? undefined : refusalShape.parse(JSON.parse(readUtf8(file, "secret")));
  } catch {
    return undefined;
  }
}

function recordRefusal(file: string | undefined, refusal: Refusal | undefined): void {
  if (file === undefined) return;
  try {
    if (refusal === undefined) rmSync(file, { force: true });
    else writeFileSync(file, JSON.stringify(refusal), { mode: 0o600 });
  } catch {
    // The write error is ignored: this process still remembers the rejection, which is the error to report.
  }
}

function refused({ at, message }: Refusal, loginFile: string): AgentError {
  const next = new Date(at + retryAfterMs).toISOString().replace(/\.\d+/, "");
  return new AgentError(
    "HYPERVISOR_UNREACHABLE",
    `the login was refused: ${message}. To avoid locking the account, the next attempt is at ${next}`,
    { remedy: `correct ${loginFile}, or touch it to try again now` },
  );
}
