import { Argument, type Command } from "commander";
import { exitCodes } from "../core/exit-code.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";

interface Options {
  readonly config?: string;
}

/** Timeout and size limit for reading the guest's XML from stdin. */
const definitionMs = 200;
const definitionMax = 500_000;

/** `berth hook qemu GUEST OPERATION SUB-OPERATION EXTRA` is called by libvirt before it starts a guest. */
export function define(command: Command, session: Session): void {
  command
    .addArgument(new Argument("<driver>", "libvirt's driver").choices(["qemu", "lxc", "libxl"]))
    .argument("<guest>", "name of the guest")
    .argument("<operation>", "the operation that libvirt is about to perform")
    .argument("[sub-operation]", "begin or end", "-")
    .argument("[extra]", "libvirt's extra argument")
    .option("--config <file>", "configuration file (default: /etc/berth/config.yaml)")
    .addHelpText("after", help)
    .action(
      async (_driver: string, guest: string, operation: string, subOperation: string, _extra, options: Options) => {
        const { requestHookVerdict } = await import("@berth/agent/api/hook/hook-client");
        const { agent, config } = await settings(options, session);
        const { stateDir } = config;
        const verdict = await requestHookVerdict({
          guest,
          operation,
          subOperation,
          ...(await definition()),
          agent,
          stateDir,
        });
        if (verdict.kind === "allowed") return;
        session.note(`berth: ${verdict.sentence}`);
        session.exitCode = exitCodes.error;
      },
    );
}

/** libvirt writes the guest's XML to stdin and then closes it. A hook that is run manually does not wait for input. */
async function definition(): Promise<{ readonly xml?: string }> {
  const { stdin } = process;
  if (stdin.isTTY) return {};
  const chunks: Buffer[] = [];
  const timer = setTimeout(() => stdin.destroy(), definitionMs);
  try {
    let size = 0;
    for await (const chunk of stdin) {
      size += chunk.length;
      // A character takes up to three bytes. The rest is drained, because libvirt fails on a closed pipe.
      if (size <= definitionMax * 4) chunks.push(Buffer.from(chunk));
    }
  } catch {
    // Without the XML, the guest is identified by its name alone.
  } finally {
    clearTimeout(timer);
  }
  const xml = Buffer.concat(chunks).toString("utf8").trim();
  return xml.startsWith("<") && Buffer.byteLength(xml) <= definitionMax ? { xml } : {};
}

/**
 * Falls back to the defaults if the configuration is invalid, which must not block every guest start on the host. A
 * running agent still has its earlier settings, and the lists that it wrote identify Berth's guests.
 */
async function settings(options: Options, session: Session): ReturnType<typeof readDaemonConfig> {
  try {
    return await readDaemonConfig(options, session);
  } catch {
    const { configWithoutFiles } = await import("@berth/runtime/config/config-reader");
    return configWithoutFiles({ env: session.terminal.environment });
  }
}

const help = `
The set-up installs it in /etc/libvirt/hooks. If another host owns the guest, it exits 1 with a message on stderr
that libvirt shows to the user. A guest that no policy promises is always allowed. It never calls libvirt, which is
blocked while the hook runs.
`;
