import { spawn } from "node:child_process";

/** Node has no Unix datagram sockets for sd_notify(3), so this runs systemd-notify(1) and needs `NotifyAccess=all`. */
export class ServiceNotifier {
  readonly #socket: string | undefined;
  readonly #watchdogMs: number;
  #timer: NodeJS.Timeout | undefined;

  constructor(env: Readonly<Record<string, string | undefined>>) {
    this.#socket = env.NOTIFY_SOCKET === "" ? undefined : env.NOTIFY_SOCKET;
    this.#watchdogMs = Number(env.WATCHDOG_USEC ?? 0) / 1000;
  }

  ready(): void {
    this.#notify("READY=1");
    // Three pings per timeout, so that one may be lost.
    if (this.#watchdogMs > 0) this.#timer = setInterval(() => this.#notify("WATCHDOG=1"), this.#watchdogMs / 3).unref();
  }

  stopping(): void {
    clearInterval(this.#timer);
    this.#notify("STOPPING=1");
  }

  #notify(state: string): void {
    if (this.#socket === undefined) return;
    const child = spawn("systemd-notify", [state], { stdio: "ignore" });
    // systemd-notify may be missing on hosts with another service manager.
    child.on("error", () => {});
    child.unref();
  }
}
