/** Persistent reservations (SPC-3, section 5.6) through one path of a unit. */
import { type RunTool, ToolError } from "../run-tool.ts";

/** Exit codes from sg3_utils(8). */
const exits = { illegalRequest: 5, unitAttention: 6, invalidOpcode: 9, conflict: 24 };

/** Write Exclusive, Registrants Only: every host reads, and only registered ones write. */
const type = "--prout-type=5";

export class SgPersist {
  readonly #path: string;
  readonly #run: RunTool;

  constructor(path: string, run: RunTool) {
    this.#path = path;
    this.#run = run;
  }

  /** Returns the registered keys, one for each registered path of each host. */
  async keys(): Promise<readonly bigint[]> {
    const text = await this.#call("--in", "--read-keys");
    return [...text.matchAll(/^\s+(0x[\da-f]+)\s*$/gm)].map(([, key = ""]) => BigInt(key));
  }

  /** Returns the reservation's type as text, or undefined if there is no reservation. */
  async reservation(): Promise<string | undefined> {
    return /\btype: *(.*)/.exec(await this.#call("--in", "--read-reservation"))?.[1];
  }

  /** Replaces the key with itself, which only a registered path may do, so even a late command never registers one. */
  isRegistered(key: bigint): Promise<boolean> {
    return unlessConflict(this.#persistently("--register", `--param-rk=${hex(key)}`, `--param-sark=${hex(key)}`));
  }

  async register(key: bigint): Promise<void> {
    await this.#persistently("--register-ignore", `--param-sark=${hex(key)}`);
  }

  /** Takes the reservation, unless another host holds it. */
  async reserve(key: bigint): Promise<void> {
    await unlessConflict(this.#call("--out", "--reserve", type, `--param-rk=${hex(key)}`));
  }

  /** Also aborts the victim's queued commands if the target supports that. Does nothing if it is not registered. */
  async preempt(key: bigint, victim: bigint): Promise<void> {
    const args = ["--out", type, `--param-rk=${hex(key)}`, `--param-sark=${hex(victim)}`];
    await unlessConflict(this.#preferring([...args, "--preempt-abort"], [...args, "--preempt"]));
  }

  /** Sends a command with APTPL if the target supports it, so that registrations survive the target's power loss. */
  #persistently(...args: readonly string[]): Promise<string> {
    return this.#preferring(["--out", ...args, "--param-aptpl"], ["--out", ...args]);
  }

  #preferring(optional: readonly string[], otherwise: readonly string[]): Promise<string> {
    return this.#call(...optional).catch((error: unknown) => {
      if (!hasExit(error, exits.illegalRequest, exits.invalidOpcode)) throw error;
      return this.#call(...otherwise);
    });
  }

  async #call(...args: readonly string[]): Promise<string> {
    // `--readonly` avoids the udev scan that closing a device opened for writing would trigger.
    const command = ["sg_persist", "--no-inquiry", "--readonly", ...args, `--device=${this.#path}`] as const;
    for (let attempts = 1; ; attempts++) {
      try {
        return await this.#run(command, { timeoutMs: 5_000, package: "sg3-utils" });
      } catch (error) {
        // After a reset or a preemption, the target answers one command with a unit attention instead of executing it.
        if (attempts === 5 || !hasExit(error, exits.unitAttention)) throw error;
      }
    }
  }
}

const hex = (key: bigint) => key.toString(16);

function hasExit(error: unknown, ...codes: readonly number[]): boolean {
  return error instanceof ToolError && codes.some((code) => code === error.exit);
}

function unlessConflict(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    (error: unknown) => {
      if (hasExit(error, exits.conflict)) return false;
      throw error;
    },
  );
}
