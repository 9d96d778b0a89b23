import { hash } from "node:crypto";
import { dirname, join } from "node:path";
import { durationsPath } from "../setup/durations.ts";

const isTestCode = (path: string) => /^(packages\/[^/]+\/)?test\/.*\.ts$/.test(path);
const isPage = (path: string) => path.endsWith(".md");

/** Digests of what a result depends on. The bundle's sources stand for the bundle, which also contains the commit. */
export class Digests {
  readonly #blobs: ReadonlyMap<string, string>;
  readonly #read: (path: string) => string;

  /** @param blobs the hash of each tracked file, by path */
  constructor(blobs: ReadonlyMap<string, string>, read: (path: string) => string) {
    this.#blobs = blobs;
    this.#read = read;
  }

  ofEverything(): string {
    return this.#of(() => true);
  }

  /** Covers the sources, the dependencies, `deploy/` and all fixtures. */
  ofProduct(): string {
    return this.#of(() => false);
  }

  /**
   * Also covers the test code that the file imports, and the helpers beside that code, which it may spawn. The manual
   * counts if that code names a page in a string, and other tests count if it starts a test runner.
   */
  ofTest(file: string): string {
    const code = new Set([file]);
    let [readsPages, runsTests] = [false, false];
    for (const path of code) {
      const text = this.#read(path);
      readsPages ||= /\.md["`]/.test(text);
      runsTests ||= text.includes("setup/run.ts") || path.startsWith("test/repo/mutation/");
      for (const [, target = ""] of text.matchAll(/"(\.[^"\n]*\.ts)"/g)) {
        const imported = join(dirname(path), target);
        if (isTestCode(imported) && this.#blobs.has(imported)) code.add(imported);
      }
    }
    const directories = new Set([...code].map(dirname));
    return this.#of((path) => {
      if (isPage(path)) return readsPages;
      return runsTests || code.has(path) || (directories.has(dirname(path)) && !path.endsWith(".test.ts"));
    });
  }

  #of(isInput: (pageOrTestCode: string) => boolean): string {
    const inputs = [...this.#blobs].filter(([path]) =>
      isPage(path) || isTestCode(path) ? isInput(path) : path !== durationsPath,
    );
    return hash("sha256", inputs.join("\n")).slice(0, 16);
  }
}
