/** User-mode Linux with an NFS server and client, for machines whose own kernel has neither. */
import { execFile, execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const cache = fileURLToPath(new URL("../../node_modules/.cache/nfs-kernel", import.meta.url));
const init = fileURLToPath(new URL("./nfs-kernel-init.sh", import.meta.url));

/** Made last. */
export const nfsKernelModules = join(cache, "lib/modules");

/** Unpacked, because installing these packages would start an NFS server. */
export function unpackNfsKernel(): void {
  mkdirSync(cache, { recursive: true });
  const download = "apt-get download user-mode-linux nfs-kernel-server libwrap0 libtirpc3 libnsl2";
  const script = [
    `${download} || { apt-get update && ${download}; }`,
    'for package in *.deb; do dpkg-deb --extract "$package" . && rm "$package"; done',
    "mkdir -p lib && ln -sfn ../usr/lib/uml/modules lib/modules",
  ];
  execFileSync("sh", ["-ec", script.join("\n")], { cwd: cache, stdio: "pipe" });
}

/** Boots without a network, runs a script with `/mnt/export` mounted at `/mnt/nas`, and returns the console's output. */
export async function runOnNfsKernel(script: string, scratch: string, timeoutMs: number): Promise<string> {
  const machine = ["mem=1G", "rootfstype=hostfs", "ro", "quiet", "con=null", "con0=null,fd:1", `uml_dir=${scratch}`];
  const variables = [`init=${init}`, `TOOLS=${cache}`, `NODE=${process.execPath}`, `SCRIPT=${script}`];
  // The kernel is many processes, which a PID namespace ends together.
  const command = ["--net", "--pid", "--fork", "--kill-child", "tini", "--", join(cache, "usr/bin/linux.uml")];
  const options = { timeout: timeoutMs, killSignal: "SIGKILL" } as const;
  const { stdout } = await promisify(execFile)("unshare", [...command, ...machine, ...variables], options).catch(
    (error: { stdout: string }) => error,
  );
  return stdout;
}
