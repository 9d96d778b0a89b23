/**
 * A private dockerd for the test of docker-compose.yml. It runs in its own namespaces (`engine-sandbox.sh`) and ends
 * with the test, so an engine that the machine has is never touched. Its images stay under /var/cache, so the next run
 * builds in seconds.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { EngineSandbox } from "./engine-sandbox.ts";

const run = promisify(execFile);
const images = "/var/cache/berth-compose/engine";

export interface Engine {
  readonly environment: Readonly<Record<string, string>>;
  /** Restarts the engine in an isolated network. Call it after all builds, which need the machine's network. */
  isolate(): Promise<void>;
  stop(): Promise<void>;
}

export async function startEngine(): Promise<Engine> {
  const sandbox = await EngineSandbox.open(images);
  try {
    await sandbox.start("machine");
    const refusal = await containerRefusal(sandbox.environment);
    if (refusal !== undefined) throw new Error(`the engine starts on this machine, but no container in it: ${refusal}`);
    return engineOf(sandbox);
  } catch (error) {
    await sandbox.close();
    throw error;
  }
}

function engineOf(sandbox: EngineSandbox): Engine {
  const isolate = async () => {
    await sandbox.end();
    await sandbox.start("own");
  };
  return { environment: sandbox.environment, isolate, stop: () => sandbox.close() };
}

/**
 * Starts a minimal container with the privileges that docker-compose.yml requests. This takes a second, and detects a
 * restrictive sandbox before minutes are spent on building an image.
 * @returns the engine's error message, or undefined on success
 */
async function containerRefusal(engineEnvironment: Readonly<Record<string, string>>): Promise<string | undefined> {
  const probe = "berth-test-probe";
  const env = { ...process.env, ...engineEnvironment };
  const capabilities = ["NET_ADMIN", "SYS_ADMIN", "SYS_NICE", "IPC_LOCK", "SYS_PTRACE"].flatMap((name) => [
    "--cap-add",
    name,
  ]);
  const unconfined = ["seccomp", "apparmor"].flatMap((name) => ["--security-opt", `${name}=unconfined`]);
  const args = ["run", "--rm", "--network=none", "--tmpfs=/run:exec", ...capabilities, ...unconfined, probe];
  try {
    await run("sh", ["-c", 'tar -C / -c usr/bin/tini-static | docker import - "$0"', probe], { env });
    await run("docker", [...args, "/usr/bin/tini-static", "--version"], { env });
    return undefined;
  } catch (error) {
    return (error as { readonly stderr?: string }).stderr?.trim().split("\n").join(" ") ?? String(error);
  } finally {
    await run("docker", ["rmi", probe], { env }).catch(() => {});
  }
}
