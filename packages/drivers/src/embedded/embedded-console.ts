/** An embedded guest's serial console: a shell that supports only `hostname` and `yes`. */
import { Duplex } from "node:stream";
import { AgentError } from "@berth/runtime/agent-error";
import { type ConsoleRequest, notRunning } from "../guest-console.ts";
import { StateStore } from "./state-store.ts";
import { watchStateFile } from "./state-watch.ts";

const lineCharsMax = 256;
const yesBlock = "y\r\n".repeat(4_096);

export function openEmbeddedConsole(statePath: string, { guest, device }: ConsoleRequest): Duplex {
  const store = new StateStore(statePath);
  const currentRun = () => {
    const domain = store.read().domains.get(guest);
    return domain?.active && (domain.run ?? "");
  };
  const run = currentRun();
  if (run === undefined) throw notRunning(guest);
  if (device === "vnc") throw new AgentError("OPERATION_INVALID", `${guest} is simulated and has no VNC display`);
  const shell = new Shell(guest);
  const unwatch = watchStateFile(statePath, () => {
    try {
      if (currentRun() !== run) shell.destroy();
    } catch {
      shell.destroy();
    }
  });
  return shell.once("close", unwatch);
}

class Shell extends Duplex {
  readonly #guest: string;
  #line = "";
  #previous = "";
  #repeats = false;
  /** Backpressure: input is held until its echo has been read. */
  #resumeInput: (() => void) | undefined;

  constructor(guest: string) {
    super();
    this.#guest = guest;
    this.push(this.#prompt);
  }

  get #prompt(): string {
    return `${this.#guest}:~# `;
  }

  override _read(): void {
    const resume = this.#resumeInput;
    this.#resumeInput = undefined;
    if (this.#repeats) setImmediate(() => this.#repeats && this.push(yesBlock));
    resume?.();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    const output = [...chunk.toString("latin1")].map((key) => this.#press(key)).join("");
    if (output === "" || this.push(output, "latin1") || this.#repeats) done();
    else this.#resumeInput = done;
  }

  #press(key: string): string {
    const isSecondHalf = key === "\n" && this.#previous === "\r";
    this.#previous = key;
    if (key === "\x03") {
      this.#repeats = false;
      this.#line = "";
      return `^C\r\n${this.#prompt}`;
    }
    if (this.#repeats || isSecondHalf) return "";
    if (key === "\r" || key === "\n") return `\r\n${this.#execute()}`;
    if (key === "\x7f") {
      const erasure = this.#line === "" ? "" : "\b \b";
      this.#line = this.#line.slice(0, -1);
      return erasure;
    }
    this.#line = (this.#line + key).slice(0, lineCharsMax);
    return key;
  }

  #execute(): string {
    const command = this.#line.trim();
    this.#line = "";
    this.#repeats = command === "yes";
    if (this.#repeats) return "";
    if (command === "") return this.#prompt;
    const output = command === "hostname" ? this.#guest : "this simulated guest knows only hostname and yes";
    return `${output}\r\n${this.#prompt}`;
  }
}
