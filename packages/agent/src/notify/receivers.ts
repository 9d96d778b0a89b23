import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { redactValues } from "@berth/model";
import {
  isHttpUrl,
  type NotifyConfig,
  shownUrl,
  splitUrls,
  type UrlSetting,
  webhooksOf,
} from "@berth/runtime/config/notify";
import { readBytesAsync } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import { runTool, ToolError } from "@berth/storage";
import type { ReceiverItem } from "../status/items/site-items.ts";
import { type Delivery, DeliveryError, deliver } from "./http-delivery.ts";
import { mailText } from "./mail.ts";
import type { Notification } from "./message.ts";
import { webhookPayloads, webhookUrl } from "./webhook-formats.ts";

export interface Receiver extends Omit<ReceiverItem, "problem"> {
  /** Equal on all hosts that have the same receiver. */
  readonly id: string;
  /** Settles within the timeout. An error names no secret. */
  send(message: Notification): Promise<Delivery>;
}

export function receiversOf(config: NotifyConfig, timeoutMs = 15_000): Receiver[] {
  const { mail, mail_from: from, sendmail = "/usr/sbin/sendmail", command, heartbeat } = config;
  const receivers: Receiver[] = [];
  const add = (kind: Receiver["kind"], target: string, send: Receiver["send"], setting: unknown = config[kind]) =>
    receivers.push({ kind, target, send, id: hash("sha256", JSON.stringify([kind, setting])).slice(0, 16) });
  if (mail !== undefined) {
    const words = [sendmail, "-i", ...(from === undefined ? [] : ["-f", from]), "--", ...mail];
    add("mail", mail.join(", "), (message) => run(words, { input: mailText(message, mail, from), timeoutMs }));
  }
  for (const { url, format } of webhooksOf(config))
    add(
      "webhook",
      shownUrl(url),
      async (message) => deliver(webhookUrl(await urlOf(url), format), timeoutMs, webhookPayloads[format](message)),
      url,
    );
  if (command !== undefined)
    add("command", command[0] ?? "", (message) => {
      const env = { BERTH_SUBJECT: message.subject, BERTH_TEXT: message.text };
      return run(command, { input: `${JSON.stringify(message)}\n`, env, timeoutMs, secrets: command.slice(1) });
    });
  if (heartbeat !== undefined)
    add("heartbeat", shownUrl(heartbeat), async () => deliver(await urlOf(heartbeat), timeoutMs));
  return [...new Map(receivers.map((each) => [each.id, each])).values()];
}

async function urlOf(setting: UrlSetting): Promise<URL> {
  if (typeof setting === "string") {
    // The first server would get the other URLs, with their tokens.
    if (splitUrls(setting).length > 1)
      throw new DeliveryError("the setting has several URLs; write a comma that is part of one as %2C");
    return new URL(setting);
  }
  const content = decodeSecret(await readBytesAsync(setting.file, "secret"));
  // Comments may precede the URL. It ends at the next comment or line of prose, and may be wrapped until then.
  const [before = ""] = content
    .replace(/^(\s*#.*\r?\n)+/, "")
    .trim()
    .split(/#|\n\s*(?:;|\/\/|(?!https?:)\S+[ \t]+[^\s#])/);
  const text = before.trim();
  if (splitUrls(text).length > 1)
    throw new DeliveryError("the file must contain only one URL; list a file for each receiver");
  if (!isHttpUrl(text)) throw new DeliveryError("the file does not contain an http or https URL");
  return new URL(text);
}

/** EX_DATAERR of sysexits.h, with which `sendmail` objects to a message. */
const dataError = 65;

interface RunOptions {
  readonly input: string;
  readonly timeoutMs: number;
  readonly env?: Readonly<Record<string, string>>;
  readonly secrets?: readonly string[];
}

async function run(
  [program = "", ...args]: readonly string[],
  { secrets = [], ...options }: RunOptions,
): Promise<Delivery> {
  try {
    await runTool(isSystemService() ? asOwnService(program, args, options) : [program, ...args], options);
    return {};
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    const summary = error.summary.replace(/^systemd-run/, () => program);
    const output = redactValues(
      error.output,
      secrets.filter(({ length }) => length > 7),
    );
    throw new DeliveryError(new ToolError(summary, error.exit, output).message, {
      isRefusal: error.exit === dataError,
    });
  }
}

/** `systemd-run --pipe` needs the system bus. */
function isSystemService(): boolean {
  return process.env.NOTIFY_SOCKET === "/run/systemd/notify" && existsSync("/run/dbus/system_bus_socket");
}

/**
 * Mail programs change their user, which the agent's unit forbids, and they must not inherit its CPU priority. Exim
 * delivers from a child process after `sendmail` has exited, so that child is left alive.
 */
function asOwnService(
  program: string,
  args: readonly string[],
  { env = {}, timeoutMs }: RunOptions,
): [string, ...string[]] {
  return [
    "systemd-run",
    ...["--quiet", "--collect", "--pipe", "--wait", "--uid=root", "--description=Berth notification"],
    ...["KillMode=process", "KillSignal=SIGKILL", `RuntimeMaxSec=${timeoutMs}ms`].map((each) => `--property=${each}`),
    ...Object.entries(env).map(([name, value]) => `--setenv=${name}=${value}`),
    "--",
    program,
    // systemd would substitute variables.
    ...args.map((word) => word.replaceAll("$", "$$$$")),
  ];
}
