/** Runs virt-v2v-in-place, which installs the virtio drivers in a guest from within a small virtual machine. */
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { newElement, writeXml } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { z } from "zod";
import { runTool, ToolError } from "../run-tool.ts";
import { type Confinement, runConfined } from "./confined-tool.ts";
import type { Ova } from "./ova-file.ts";
import { harmless, ovaProblem } from "./ova-problem.ts";

export interface ConverterRun {
  readonly ova: Ova;
  /** The qcow2 images to change, in the order of the OVA's disks. */
  readonly images: readonly string[];
  readonly confinement: Confinement;
  readonly signal: AbortSignal;
  /** Set to run libguestfs without KVM. */
  readonly isEmulated: boolean;
}

/** A nested host may have a KVM in which no kernel boots. The time includes building the appliance. */
export const kvmBootMs = 120_000;
const conversionMs = 6 * 3_600_000;
const warningsMax = 10;
const messageCharsMax = 400;

const messageSchema = z.object({ type: z.string(), message: z.string() });
type Message = z.infer<typeof messageSchema>;

/** virt-v2v-in-place 2.2 reports these facts only in words. */
const facts = {
  hasBooted: "Inspecting the source",
  hasVirtio: "This guest has virtio drivers installed.",
} as const;

/** The conversion runs programs of the guest, so its machine gets no route out. libguestfs prefers passt to QEMU's own. */
const wrappers = {
  qemu: `#!/bin/sh
for word; do
  shift
  case $word in user,*) word=$word,restrict=on ;; esac
  set -- "$@" "$word"
done
exec "qemu-system-$(uname -m)" "$@"
`,
  passt: "#!/bin/sh\nexit 127\n",
};

/** @throws AgentError OPERATION_INVALID */
export async function requireConverter(host: string): Promise<void> {
  // Debian's virt-v2v needs nbdkit, but does not depend on it.
  for (const program of ["virt-v2v-in-place", "nbdkit"])
    await runTool([program, "--version"]).catch((error: unknown) => {
      if (!(error instanceof ToolError && error.exit === "missing")) throw error;
      const remedy = "install the packages virt-v2v and nbdkit there";
      throw new AgentError("OPERATION_INVALID", `${host} lacks ${program}; ${remedy}`);
    });
}

/** Returns the warnings, or `no-boot` if the machine has not started with KVM. @throws AgentError */
export async function runConverter(run: ConverterRun): Promise<readonly string[] | "no-boot"> {
  const { ova, confinement, signal, isEmulated } = run;
  const { writable } = confinement;
  await mkdir(`${writable}/bin`);
  for (const [name, script] of Object.entries(wrappers))
    await writeFile(`${writable}/bin/${name}`, script, { mode: 0o700 });
  await writeFile(`${writable}/guest.xml`, sourceXml(run));
  const settings = isEmulated ? "force_tcg" : process.env.LIBGUESTFS_BACKEND_SETTINGS;
  const env = {
    PATH: `${writable}/bin:${process.env.PATH}`,
    TMPDIR: writable,
    // supermin unpacks the appliance as root, but has no right to change owners.
    TAR_OPTIONS: "--no-same-owner",
    LIBGUESTFS_CACHEDIR: writable,
    LIBGUESTFS_BACKEND: "direct",
    LIBGUESTFS_HV: `${writable}/bin/qemu`,
    ...(settings !== undefined && { LIBGUESTFS_BACKEND_SETTINGS: settings }),
  };
  const { messages, onOutput } = messageReader();
  const knows = (fact: keyof typeof facts) => messages.some(({ message }) => message === facts[fact]);
  const textsOf = (type: string) =>
    messages.flatMap((each) => (each.type === type ? harmless(each.message, messageCharsMax) : []));
  const stuck = new AbortController();
  const usesKvm = settings === undefined && existsSync("/dev/kvm");
  using _timer = usesKvm ? setTimeout(() => knows("hasBooted") || stuck.abort(), kvmBootMs) : undefined;
  const args = ["--machine-readable=stream:stdout", "--root=single", "-i", "libvirtxml", `${writable}/guest.xml`];
  try {
    const options = { env, onOutput, timeoutMs: conversionMs, signal: AbortSignal.any([signal, stuck.signal]) };
    await runConfined(["virt-v2v-in-place", ...args], confinement, options);
  } catch (error) {
    signal.throwIfAborted();
    if (stuck.signal.aborted) return "no-boot";
    if (!(error instanceof ToolError)) throw error;
    const why = textsOf("error")[0] ?? harmless(error.message, messageCharsMax);
    const remedy = knows("hasBooted")
      ? "virt-v2v-support(1) lists the guests that it knows"
      : "check this host with `libguestfs-test-tool`";
    throw ovaProblem(ova.path, `cannot be converted by virt-v2v: ${why.replace(/\.$/, "")}`, remedy);
  }
  if (!knows("hasVirtio"))
    throw ovaProblem(
      ova.path,
      "has a guest in which virt-v2v could not install the virtio drivers",
      "for Windows, put them in /usr/share/virtio-win",
    );
  return [...new Set(textsOf("warning"))].slice(0, warningsMax).map((text) => `virt-v2v: ${text}`);
}

/** virt-v2v gets this instead of the OVA, so that it opens only what Berth has checked. */
function sourceXml({ ova, images }: ConverterRun): string {
  const disks = images.map((file, index) =>
    newElement("disk", { type: "file", device: "disk" }, [
      newElement("driver", { name: "qemu", type: "qcow2" }),
      newElement("source", { file }),
      newElement("target", { dev: `sd${String.fromCharCode(97 + index)}`, bus: "scsi" }),
    ]),
  );
  return writeXml(
    newElement("domain", { type: "vmware" }, [
      newElement("name", {}, ["guest"]),
      newElement("os", { firmware: ova.isUefi ? "efi" : "bios" }, [newElement("type", {}, ["hvm"])]),
      newElement("devices", {}, disks),
    ]),
  );
}

/** Each message is printed as text, and on one line as JSON. */
function messageReader() {
  const [messagesMax, lineCharsMax] = [1_000, 64 * 1024];
  const messages: Message[] = [];
  let rest = "";
  const onOutput = (text: string) => {
    const lines = (rest + text).split("\n");
    rest = (lines.pop() ?? "").slice(0, lineCharsMax);
    for (const line of lines)
      try {
        if (line.startsWith("{") && messages.length < messagesMax) messages.push(messageSchema.parse(JSON.parse(line)));
      } catch {
        // The text of a message may have a line that begins with a brace.
      }
  };
  return { messages, onOutput };
}
