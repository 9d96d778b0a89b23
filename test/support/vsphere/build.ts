/** Builds the simulator from Debian's Go and govmomi, and caches it by their versions and its own sources. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const library = "/usr/share/gocode/src/github.com/vmware/govmomi/simulator/virtual_machine.go";
const folder = join(tmpdir(), `berth-vsphere-simulator-${process.getuid?.()}`);

/** Each patch inserts code before an anchor, so that govmomi's simulator refuses what a real host refuses. */
const strictnessPatches: readonly (readonly [before: string, added: string])[] = [
  [
    "	runner := &powerVMTask{vm, types.VirtualMachinePowerStatePoweredOff, ctx}\n",
    `	if vm.Runtime.PowerState == types.VirtualMachinePowerStateSuspended {
		return &methods.PowerOffVM_TaskBody{Fault_: Fault("The attempted operation cannot be performed in the current state (Suspended).",
			&types.InvalidPowerState{ExistingState: vm.Runtime.PowerState})}
	}
`,
  ],
  [
    "		ctx.postEvent(&types.VmReconfiguredEvent{\n",
    `		if vm.Runtime.PowerState == types.VirtualMachinePowerStatePoweredOn && req.Spec.NumCPUs != 0 {
			return nil, &types.CpuHotPlugNotSupported{}
		}
`,
  ],
  [
    "	// change state\n	vm.Runtime.PowerState = types.VirtualMachinePowerStatePoweredOff\n",
    `	if strings.Contains(vm.Config.Annotation, "hears nothing") {
		r.Res = new(types.ShutdownGuestResponse)
		return r
	}
`,
  ],
];

/** Returns the simulator's path, building it if necessary. A build takes half a minute of CPU time. */
export function buildSimulator(): string {
  const main = readFileSync(join(import.meta.dirname, "main.go"), "utf8");
  const source = readFileSync(library, "utf8");
  const go = execFileSync("/usr/bin/go", ["version"], { encoding: "utf8" });
  const checksum = createHash("sha256")
    .update(JSON.stringify([main, source, go, strictnessPatches]))
    .digest("hex")
    .slice(0, 16);
  const built = join(folder, checksum);
  if (existsSync(built)) return built;
  mkdirSync(folder, { recursive: true });
  const work = mkdtempSync(join(folder, "build-"));
  try {
    const program = join(work, "src/simulator");
    mkdirSync(program, { recursive: true });
    writeFileSync(join(program, "main.go"), main);
    writeFileSync(join(work, "virtual_machine.go"), applyPatches(source));
    const overlay = { Replace: { [library]: join(work, "virtual_machine.go") } };
    writeFileSync(join(work, "overlay.json"), JSON.stringify(overlay));
    const flags = ["-ldflags=-s", `-overlay=${join(work, "overlay.json")}`, "-o", join(work, "simulator")];
    execFileSync("/usr/bin/go", ["build", ...flags, "."], {
      cwd: program,
      env: { ...process.env, GO111MODULE: "off", GOPATH: `${work}:/usr/share/gocode`, GOCACHE: join(folder, "cache") },
      stdio: ["ignore", "ignore", "inherit"],
    });
    renameSync(join(work, "simulator"), built);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return built;
}

function applyPatches(source: string): string {
  return strictnessPatches.reduce((text, [before, added]) => {
    if (!text.includes(before)) throw new Error(`the simulator's source has changed: no ${before.trim()}`);
    return text.replace(before, () => added + before);
  }, source);
}
