/** A simulated BMC based on OpenIPMI's `ipmi_sim`, with its power state in a file. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { type FSWatcher, mkdtempSync, readFileSync, renameSync, rmSync, watch, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { vi } from "vitest";

export const bmcLogin = { username: "berth", password: "bmc-pass-4711" };

export interface BmcOptions {
  readonly address: string;
  readonly port: number;
  /** Wraps a command so that it runs in the BMC's network namespace. */
  readonly enter?: (...command: string[]) => [string, ...string[]];
  /** Performs a power change. The BMC reports the new state only after this has resolved. */
  readonly switchPower?: (isOn: boolean) => Promise<unknown>;
}

export class SimulatedBmc implements AsyncDisposable {
  readonly #directory = mkdtempSync(join(tmpdir(), "berth-bmc-"));
  readonly #process: ChildProcess;
  readonly #watcher: FSWatcher;
  #handled = 0;
  #switching: Promise<unknown> = Promise.resolve();

  private constructor({ address, port, enter = direct, switchPower }: BmcOptions) {
    const [chassis, requests] = [this.#path("chassis"), this.#path("requests")];
    this.#report(true);
    writeFileSync(requests, "");
    const script = `case "$1 $2" in "get power") cat ${this.#path("power")} ;; "set power") echo $3 >> ${requests} ;; esac`;
    writeFileSync(chassis, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const lan = `name "bmc"
set_working_mc 0x20
startlan 1
addr ${address} ${port}
priv_limit admin
${["callback", "user", "operator", "admin"].map((level) => `allowed_auths_${level} md5`).join("\n")}
guid 00112233445566778899aabbccddeeff
endlan
chassis_control "${chassis}"
user 2 true "${bmcLogin.username}" "${bmcLogin.password}" admin 10 md5
`;
    writeFileSync(this.#path("lan.conf"), lan);
    const controller = "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 1 1 0 0x9f 1 1\nmc_enable 0x20\n";
    writeFileSync(this.#path("bmc.emu"), controller);
    this.#watcher = watch(requests, () => {
      const fresh = this.requests.slice(this.#handled);
      this.#handled += fresh.length;
      for (const isOn of fresh.map((request) => request === "on"))
        this.#switching = this.#switching.then(() => switchPower?.(isOn)).then(() => this.#report(isOn));
    });
    const files = ["-c", this.#path("lan.conf"), "-f", this.#path("bmc.emu"), "-s", this.#directory];
    const [program, ...args] = enter("setpriv", "--pdeathsig=KILL", "ipmi_sim", "-n", ...files);
    this.#process = spawn(program, args, { stdio: ["ignore", "inherit", "inherit"] });
  }

  static async start(options: BmcOptions): Promise<SimulatedBmc> {
    const bmc = new SimulatedBmc(options);
    const { address, port, enter = direct } = options;
    const login = ["-U", bmcLogin.username, "-P", bmcLogin.password];
    const [program, ...args] = enter("ipmitool", "-H", address, "-p", String(port), ...login, "power", "status");
    await vi.waitFor(() => promisify(execFile)(program, args), { timeout: 60_000, interval: 200 });
    return bmc;
  }

  get requests(): readonly ("on" | "off")[] {
    const lines = readFileSync(this.#path("requests"), "utf8").split("\n").slice(0, -1);
    return lines.map((line) => (line === "1" ? "on" : "off"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#watcher.close();
    if (this.#process.kill("SIGKILL")) await once(this.#process, "exit");
    await this.#switching;
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  #report(isOn: boolean): void {
    writeFileSync(this.#path("power.new"), `power:${Number(isOn)}\n`);
    renameSync(this.#path("power.new"), this.#path("power"));
  }
}

function direct(...command: string[]): [string, ...string[]] {
  return command as [string, ...string[]];
}
