import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { redactValues } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { isHttpUrl, type NotifyConfig, shownUrl, type UrlSetting } from "@berth/runtime/config/notify";
import { readBytesAsync } from "@berth/runtime/state/read-file";
import { runTool, ToolError } from "@berth/storage";
import type { ReceiverItem } from "../status/items/site-items.ts";
import { mailText } from "./mail.ts";
import type { Notification } from "./message.ts";

export interface Receiver extends Omit<ReceiverItem, "problem"> {
  /** Equal on all hosts that have the same receiver. */
  readonly id: string;
  /** Settles within the timeout. An error names no secret. */
  send(message: Notification): Promise<void>;
}

export function receiversOf(config: NotifyConfig, timeoutMs = 15_000): Receiver[] {
  const { mail, mail_from: from, sendmail = "/usr/sbin/sendmail", webhook, command, heartbeat } = config;
  const receivers: Receiver[] = [];
  const add = (kind: Receiver["kind"], target: string, send: Receiver["send"]) =>
    receivers.push({ kind, target, send, id: hash("sha256", JSON.stringify([kind, config[kind]])).slice(0, 16) });
  if (mail !== undefined) {
    const words = [sendmail, "-i", ...(from === undefined ? [] : ["-f", from]), "--", ...mail];
    add("mail", mail.join(", "), (message) => run(words, { input: mailText(message, mail, from), timeoutMs }));
  }
  if (webhook !== undefined)
    add("webhook", shownUrl(webhook), (message) => call(webhook, timeoutMs, JSON.stringify(message)));
  if (command !== undefined)
    add("command", command[0] ?? "", (message) => {
      const env = { BERTH_SUBJECT: message.subject, BERTH_TEXT: message.text };
      return run(command, { input: `${JSON.stringify(message)}\n`, env, timeoutMs, secrets: command.slice(1) });
    });
  if (heartbeat !== undefined) add("heartbeat", shownUrl(heartbeat), () => call(heartbeat, timeoutMs));
  return receivers;
}

/** `fetch` is not used, because it rejects credentials in a URL, and repeats the URL in its errors. */
async function call(setting: UrlSetting, timeoutMs: number, body?: string): Promise<void> {
  const url = typeof setting === "string" ? setting : String(await readBytesAsync(setting.file, "secret")).trim();
  if (!isHttpUrl(url)) throw new AgentError("OPERATION_FAILED", "the file does not contain an http or https URL");
  const { request } = await (new URL(url).protocol === "https:" ? import("node:https") : import("node:http"));
  const signal = AbortSignal.timeout(timeoutMs);
  const headers = { "user-agent": "berth", ...(body !== undefined && { "content-type": "application/json" }) };
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  request(url, { method: body === undefined ? "GET" : "POST", headers, signal, agent: false }, (response) => {
    const { statusCode = 0 } = response;
    if (statusCode >= 200 && statusCode < 300) resolve();
    else reject(new AgentError("OPERATION_FAILED", `the server responded with status ${statusCode}`));
    response.destroy();
  })
    .on("error", ({ message, code }: NodeJS.ErrnoException) =>
      reject(
        new AgentError(
          "OPERATION_FAILED",
          signal.aborted ? `the server did not respond within ${timeoutMs / 1_000} s` : message || String(code),
        ),
      ),
    )
    .end(body);
  return promise;
}

interface RunOptions {
  readonly input: string;
  readonly timeoutMs: number;
  readonly env?: Readonly<Record<string, string>>;
  readonly secrets?: readonly string[];
}

async function run(
  [program = "", ...args]: readonly string[],
  { secrets = [], ...options }: RunOptions,
): Promise<void> {
  try {
    await runTool(isSystemService() ? asOwnService(program, args, options) : [program, ...args], options);
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    const summary = error.summary.replace(/^systemd-run/, () => program);
    throw new ToolError(
      summary,
      error.exit,
      redactValues(
        error.output,
        secrets.filter(({ length }) => length > 7),
      ),
    );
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
