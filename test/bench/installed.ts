/** Compares the installed Debian package's size and its commands' CPU time with those of the bundled Node alone. */
import { execFileSync } from "node:child_process";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildDebianPackage } from "../support/debian-package.ts";
import { launcherIn } from "../support/launcher.ts";
import type { Figure, Target } from "./figures.ts";
import { measureInterleaved, type Program } from "./process.ts";
import { bySize, type Size } from "./size.ts";

/** Each command is run this many times per sample, because one run is too short for the kernel's 10 ms accounting. */
const starts = 10;

/** @param directory receives the package and a simulated fleet for `berth status` to report on */
export async function measureInstalled(
  directory: string,
  size: Size,
): Promise<{ readonly figures: readonly Figure[]; readonly targets: readonly Target[] }> {
  const runs = bySize(size, 1, 3, 7);
  execFileSync("dpkg-deb", ["-x", buildDebianPackage(directory), directory]);
  const release = join(directory, "usr/lib/berth/package");
  const launcher = launcherIn(release);
  const node = join(release, "packages/cli/bin/node");
  const emptyScript = join(directory, "nothing.mjs");
  writeFileSync(emptyScript, "");
  const simulation = join(directory, "simulation");
  execFileSync(launcher, ["sim", "up", "--detach", "-n", "3", "--dir", simulation], { stdio: "ignore" });
  const commands: readonly [name: string, limit: number, args: readonly string[]][] = [
    ["berth --version", 2, ["--version"]],
    ["berth --help", 2, ["--help"]],
    ["berth status", 2.2, ["status"]],
  ];
  // Use the packaged configuration, and override only the directory of the agent's socket.
  const { run_dir: runDir } = JSON.parse(readFileSync(join(simulation, "h1/config.yaml"), "utf8")) as {
    run_dir: string;
  };
  const environment = { BERTH_CONFIG: join(release, "deploy/config.yaml"), BERTH_RUN_DIR: runDir };
  const request = join(directory, "request.mjs");
  const target = JSON.stringify({ socketPath: join(runDir, "agent.sock"), path: "/v1/status" });
  writeFileSync(
    request,
    `process.getBuiltinModule("node:http").get(${target}, (response) => response.pipe(process.stdout));`,
  );
  try {
    const programs = [
      repeated(node, [emptyScript]),
      ...commands.map(([, , args]) => repeated(launcher, args)),
      repeated(node, [request]),
    ];
    const samples = await measureInterleaved(
      programs.map((program) => ({ program: { ...program, environment }, runs })),
    );
    const names = ["node, an empty file", ...commands.map(([name]) => name), "node, only the request for the status"];
    const figures = samples.map((sample, index) => ({
      program: names[index] ?? "",
      fleet: "short commands",
      guests: 0,
      wallSeconds: sample.wallSeconds / starts,
      cpuSeconds: sample.cpuSeconds / starts,
      peakMib: sample.peakMib,
      runs: runs * starts,
    }));
    const [bare, ...own] = figures.map(({ cpuSeconds }) => cpuSeconds);
    const targets = commands.map(([name, limit], index) => {
      return {
        what: `CPU time of ${name}`,
        limit,
        seen: (own[index] ?? Number.NaN) / (bare ?? 0),
        unit: "x node",
      };
    });
    const bytes = Number(execFileSync("du", ["-sb", release], { encoding: "utf8" }).split("\t")[0]);
    const onDisk = { what: "installed size", limit: 1.1, seen: bytes / statSync(node).size, unit: "x node" };
    return { figures, targets: [...targets, onDisk] };
  } finally {
    execFileSync(launcher, ["sim", "down", "--dir", simulation], { stdio: "ignore" });
  }
}

function repeated(command: string, args: readonly string[]): Program {
  const loop = `i=0; while [ $i -lt ${starts} ]; do "$0" "$@" > /dev/null || exit; i=$((i + 1)); done`;
  return { command: "/bin/sh", args: ["-c", loop, command, ...args] };
}
