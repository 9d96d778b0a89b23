/** Headless Chromium, driven by DevTools over a pipe. It opens no port and requests only the page under test. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";

const chromium = "/usr/bin/chromium";

export function browserProblem(): string | undefined {
  return existsSync(chromium) ? undefined : "chromium is not installed: npm run test:setup -- monitoring";
}

export interface ViewOptions {
  readonly width?: number;
  readonly height?: number;
  readonly scripts?: boolean;
  readonly dark?: boolean;
}

interface DevToolsMessage {
  readonly id?: number;
  readonly method?: string;
  readonly params?: Readonly<Record<string, unknown>>;
  readonly result?: Readonly<Record<string, unknown>>;
  readonly error?: { readonly message: string };
}

const switches = [
  ...["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"],
  ...["--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars"],
  "--remote-debugging-pipe",
];

export class Browser {
  readonly #process: ChildProcess;
  readonly #profileDirectory: string;
  readonly #waiting = new Map<number, (message: DevToolsMessage) => void>();
  readonly #listeners = new Set<(message: DevToolsMessage) => void>();
  #lastId = 0;
  #session: string | undefined;
  /** Page errors: script exceptions and Content Security Policy violations. */
  readonly complaints: string[] = [];

  private constructor(networkPid: number | undefined) {
    this.#profileDirectory = mkdtempSync(join(tmpdir(), "berth-chromium-"));
    // Chromium refuses to run its sandbox as root. The only page that it loads is the test's own.
    const asRoot = process.getuid?.() === 0 ? ["--no-sandbox"] : [];
    const all = [...switches, ...asRoot, `--user-data-dir=${this.#profileDirectory}`, "about:blank"];
    const [program = "", ...args] = [
      ...(networkPid === undefined ? [] : ["nsenter", `--target=${networkPid}`, "--net"]),
      chromium,
      ...all,
    ];
    this.#process = spawn(program, args, { stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"] });
    let rest = "";
    (this.#process.stdio[4] as Readable).setEncoding("utf8").on("data", (text: string) => {
      const messages = `${rest}${text}`.split("\0");
      rest = messages.pop() ?? "";
      for (const message of messages) this.#receive(JSON.parse(message) as DevToolsMessage);
    });
  }

  /** @param networkPid a process of the test's, in whose network namespace the browser runs */
  static async open(options: ViewOptions = {}, networkPid?: number): Promise<Browser> {
    const browser = new Browser(networkPid);
    const { targetId } = await browser.#send("Target.createTarget", { url: "about:blank" });
    const { sessionId } = await browser.#send("Target.attachToTarget", { targetId, flatten: true });
    browser.#session = String(sessionId);
    for (const domain of ["Page", "Runtime", "Log"]) await browser.#send(`${domain}.enable`);
    await browser.view(options);
    return browser;
  }

  async view({ width = 1440, height = 900, scripts = true, dark = false }: ViewOptions): Promise<void> {
    await this.#send("Emulation.setDeviceMetricsOverride", { width, height, deviceScaleFactor: 1, mobile: false });
    await this.#send("Emulation.setScriptExecutionDisabled", { value: !scripts });
    const features = [{ name: "prefers-color-scheme", value: dark ? "dark" : "light" }];
    await this.#send("Emulation.setEmulatedMedia", { features });
  }

  async go(url: string): Promise<void> {
    const loaded = new Promise<void>((resolve) => {
      const listener = ({ method }: DevToolsMessage) => {
        if (method !== "Page.loadEventFired") return;
        this.#listeners.delete(listener);
        resolve();
      };
      this.#listeners.add(listener);
    });
    await this.#send("Page.navigate", { url });
    await loaded;
  }

  /** Evaluates an expression in the page, even if page scripts are disabled. */
  async value<T>(expression: string, contextId?: number): Promise<T> {
    const { result, exceptionDetails } = await this.#send("Runtime.evaluate", {
      expression,
      contextId,
      userGesture: true,
      returnByValue: true,
      awaitPromise: true,
    });
    if (exceptionDetails !== undefined)
      throw new TypeError(`${expression.slice(-500)}: ${JSON.stringify(exceptionDetails)}`);
    return (result as { value: T }).value;
  }

  /** A context for {@link value} in the frame whose address contains `part`, or else in the page. */
  async contextOf(part: string): Promise<number> {
    type Tree = { frame: { id: string; url: string }; childFrames?: Tree[] };
    const top = (await this.#send("Page.getFrameTree")).frameTree as Tree;
    const { frame } = top.childFrames?.find((each) => each.frame.url.includes(part)) ?? top;
    return Number((await this.#send("Page.createIsolatedWorld", { frameId: frame.id })).executionContextId);
  }

  async press(key: "Enter" | "Escape" | "Tab" | "/"): Promise<void> {
    const windowsVirtualKeyCode = { Enter: 13, Escape: 27, Tab: 9, "/": 191 }[key];
    for (const type of ["keyDown", "keyUp"])
      await this.#send("Input.dispatchKeyEvent", {
        type,
        key,
        windowsVirtualKeyCode,
        text: key === "Enter" ? "\r" : "",
      });
  }

  async until(expression: string): Promise<void> {
    const pollScript = "(done) => { const look = () => ((EXPRESSION) ? done(true) : setTimeout(look, 100)); look(); }";
    await this.value(`new Promise(${pollScript.replace("EXPRESSION", () => expression)})`);
  }

  async type(text: string): Promise<void> {
    await this.#send("Input.insertText", { text });
  }

  async picture(): Promise<Buffer> {
    const { data } = await this.#send("Page.captureScreenshot", { format: "png" });
    return Buffer.from(String(data), "base64");
  }

  async close(): Promise<void> {
    const gone = this.#process.exitCode === null ? once(this.#process, "exit") : undefined;
    this.#process.kill("SIGKILL");
    await gone;
    rmSync(this.#profileDirectory, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
  }

  async #send(method: string, params: object = {}): Promise<Readonly<Record<string, unknown>>> {
    this.#lastId += 1;
    const id = this.#lastId;
    const { promise, resolve } = Promise.withResolvers<DevToolsMessage>();
    this.#waiting.set(id, resolve);
    const session = this.#session === undefined ? {} : { sessionId: this.#session };
    (this.#process.stdio[3] as Writable).write(`${JSON.stringify({ id, method, params, ...session })}\0`);
    const { result = {}, error } = await promise;
    if (error !== undefined) throw new TypeError(`${method}: ${error.message}`);
    return result;
  }

  #receive(message: DevToolsMessage): void {
    const { id, method, params } = message;
    if (id !== undefined) {
      this.#waiting.get(id)?.(message);
      this.#waiting.delete(id);
      return;
    }
    if (method === "Runtime.exceptionThrown" || method === "Log.entryAdded")
      this.complaints.push(JSON.stringify(params));
    for (const listener of this.#listeners) listener(message);
  }
}
