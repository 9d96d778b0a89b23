/**
 * A container engine for the test of docker-compose.yml: the one that runs here, or a dockerd of the test's own from Debian's
 * package. That one lives in a room of its own (`engine-room.sh`) and its containers on a network of their own, so nothing of the
 * machine changes and all of it ends with the test; its images stay under /var/cache, because the next run then builds in seconds.
 */
import { execFile, spawnSync } from "node:child_process";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { EngineRoom } from "./engine-room.ts";

const run = promisify(execFile);
const images = "/var/cache/berth-compose/engine";

/** A file that proves each Debian package is there. */
const packages: Readonly<Record<string, string>> = {
  "docker.io": "/usr/sbin/dockerd",
  "docker-compose": "/usr/bin/docker-compose",
  mmdebstrap: "/usr/bin/mmdebstrap",
};

/** An engine that answers, or the sentence that says why there is none. */
export type EngineStart =
  | { readonly kind: "engine"; readonly engine: Engine }
  | { readonly kind: "none"; readonly why: string };

/** A running engine. */
export interface Engine {
  /** What docker and docker-compose need in their environment. */
  readonly environment: Readonly<Record<string, string>>;
  /** To be called when all is built, which needs the machine's network; containers get one of their own. */
  seclude(): Promise<void>;
  stop(): Promise<void>;
}

/** Finds an engine, or starts one. Never throws: a machine where none can be had is a machine on which nothing is shown. */
export async function startEngine(): Promise<EngineStart> {
  if (answers()) return { kind: "engine", engine: { environment: {}, seclude: async () => {}, stop: async () => {} } };
  if (process.getuid?.() !== 0) return none("no container engine runs here, and starting one needs root");
  const missing = await installPackages();
  if (missing !== undefined) return none(missing);
  let room: EngineRoom | undefined;
  try {
    room = await EngineRoom.open(images);
    await room.start("machine");
    const engine = ownEngine(room);
    const refusal = await containerRefusal(engine.environment);
    if (refusal === undefined) return { kind: "engine", engine };
    await room.close();
    return none(`an engine starts on this machine, but no container in it: ${refusal}`);
  } catch (error) {
    await room?.close();
    return none(`no container engine can be started on this machine: ${(error as Error).message}`);
  }
}

const none = (why: string): EngineStart => ({ kind: "none", why });

function ownEngine(room: EngineRoom): Engine {
  const seclude = async () => {
    await room.end();
    await room.start("own");
  };
  return { environment: room.environment, seclude, stop: () => room.close() };
}

function answers(): boolean {
  return spawnSync("docker", ["version"], { stdio: "ignore" }).status === 0;
}

/**
 * Starts the smallest container that there can be, with what docker-compose.yml asks for, in a second: a sandbox that refuses it
 * would else be found out after the minutes that an image takes.
 * @returns the engine's own words; undefined where it works
 */
async function containerRefusal(engineEnvironment: Readonly<Record<string, string>>): Promise<string | undefined> {
  const probe = "berth-test-probe";
  const env = { ...process.env, ...engineEnvironment };
  const rights = ["NET_ADMIN", "SYS_ADMIN", "SYS_NICE", "IPC_LOCK", "SYS_PTRACE"].flatMap((name) => [
    "--cap-add",
    name,
  ]);
  const open = ["seccomp", "apparmor"].flatMap((name) => ["--security-opt", `${name}=unconfined`]);
  const args = ["run", "--rm", "--network=none", "--tmpfs=/run:exec", ...rights, ...open, probe];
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

async function installPackages(): Promise<string | undefined> {
  const missing = Object.entries(packages).flatMap(([name, file]) => (existsSync(file) ? [] : [name]));
  if (missing.length === 0) return undefined;
  if (!existsSync("/usr/bin/apt-get")) return `${missing.join(", ")} missing, and no apt-get to install it`;
  // The package would start its daemon, with rules in this machine's firewall.
  const policy = "/usr/sbin/policy-rc.d";
  const ours = !existsSync(policy);
  if (ours) writeFileSync(policy, "#!/bin/sh\nexit 101\n", { mode: 0o755 });
  const install = `apt-get install -y -q --no-install-recommends ${missing.join(" ")}`;
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  try {
    await run("sh", ["-c", `${install} || { apt-get update -q && ${install}; }`], { env, maxBuffer: 64 << 20 });
    return undefined;
  } catch {
    return `apt-get could not install ${missing.join(", ")}`;
  } finally {
    if (ours) rmSync(policy, { force: true });
  }
}
