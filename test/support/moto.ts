/** moto, an independent implementation of AWS's APIs, installed from conda-forge into the user's cache. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

function motoDirectory(): string {
  return join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "berth", "moto");
}

export function motoServer(): string {
  return join(motoDirectory(), "bin", "moto_server");
}

export function motoProblem(): string | undefined {
  if (existsSync(motoServer()) || spawnSync("micromamba", ["--version"]).status === 0) return undefined;
  return "moto is installed with micromamba, which is not on PATH";
}

export function installMoto(): void {
  console.error(`Installing moto into ${motoDirectory()}`);
  const options = ["--yes", "--quiet", "--prefix", motoDirectory(), "--override-channels", "--channel", "conda-forge"];
  execFileSync("micromamba", ["create", ...options, "moto", "flask", "flask-cors"], { stdio: "inherit" });
}
