/**
 * Runs a program on untrusted data. Under systemd it gets a service of its own, because the agent's sandbox hides the
 * kernel's modules, which libguestfs needs, and allows much that the program must not do.
 */
import { basename, dirname } from "node:path";
import { runTool, ToolError, type ToolOptions } from "../run-tool.ts";

export interface Confinement {
  /** A directory whose name is unique, and names the service. Its parent is in `hidden`. */
  readonly directory: string;
  /** The agent's state directory. */
  readonly hidden: string;
  /** The only paths in `directory` that the program sees. A link stands for its target. */
  readonly readable: string;
  readonly writable: string;
}

/** The agent's unit sets this variable. */
const isUnderSystemd = () => process.env.BERTH_SERVICES === "systemd";
const unitOf = (directory: string) => `berth-${basename(dirname(directory))}-${basename(directory)}.service`;

/** Kills the process group when the input ends, which also happens if the agent is killed. */
const leash = `exec 3<&0
"$@" </dev/null 3<&- &
tool=$!
{ read -r _ <&3; kill -KILL 0; } >/dev/null 2>&1 &
wait $tool; status=$?; kill $!; exit $status`;

const restrictions = [
  "PrivateNetwork=yes",
  "PrivateTmp=yes",
  "ProtectSystem=strict",
  "ProtectHome=yes",
  "ProtectKernelTunables=yes",
  "ProtectControlGroups=yes",
  "DevicePolicy=closed",
  "DeviceAllow=/dev/kvm",
  "NoNewPrivileges=yes",
  // The input may belong to another user.
  "CapabilityBoundingSet=CAP_DAC_READ_SEARCH",
  "RestrictNamespaces=yes",
  "SystemCallFilter=@system-service",
  "SystemCallErrorNumber=EPERM",
  // The guests come first when CPU, storage or memory is short.
  "Slice=-.slice",
  "CPUWeight=10",
  "IOWeight=10",
  "OOMScoreAdjust=1000",
];

/** Resolves once the program and its children have exited. After a failure, call {@link endConfined}. */
export async function runConfined(
  command: readonly string[],
  { directory, hidden, readable, writable }: Confinement,
  { env = {}, ...options }: Omit<ToolOptions, "input">,
): Promise<void> {
  const settings = Object.entries({ LC_ALL: "C", ...env }).map(([name, value]) => `${name}=${value}`);
  const leashed = ["setsid", "--wait", "env", ...settings, "sh", "-c", leash, "sh", ...command];
  const paths = [
    // /run has the sockets of systemd, libvirt and the agent.
    `TemporaryFileSystem=/run ${JSON.stringify(hidden)}`,
    `BindReadOnlyPaths=${JSON.stringify(readable)}`,
    `BindPaths=${JSON.stringify(writable)}`,
  ];
  const service = [
    ...["--quiet", "--collect", "--pipe", "--wait", `--unit=${unitOf(directory)}`],
    `--description=Berth runs ${command[0]}`,
    ...[...restrictions, ...paths].map((property) => `--property=${property}`),
    // systemd would expand the script's variables.
    ...leashed.map((word) => word.split("$").join("$$")),
  ];
  const input = Promise.withResolvers<string>();
  try {
    await runTool(isUnderSystemd() ? ["systemd-run", ...service] : ["nice", "-n", "39", ...leashed], {
      ...options,
      input: input.promise,
    });
  } finally {
    input.resolve("");
  }
}

/** Waits until the service of that directory has no process. It need not exist. */
export async function endConfined(directory: string): Promise<void> {
  if (!isUnderSystemd()) return;
  await runTool(["systemctl", "stop", unitOf(directory)], { timeoutMs: 120_000 }).catch((error: unknown) => {
    const notLoaded = 5;
    if (!(error instanceof ToolError && error.exit === notLoaded)) throw error;
  });
}
