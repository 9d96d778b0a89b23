import { describe, expect, it } from "vitest";
import { asciiCode } from "../../build/ascii-code.ts";

describe("asciiCode", () => {
  it.each([
    ["a string", '"pino – redact"'],
    ["characters outside the Basic Multilingual Plane", '"🚀🪐".length'],
    ["a template", "`‖ paused…`"],
    ["a regular expression", '"a–b".replace(/–/, "-")'],
    ["a character class in Unicode mode", '"x🚀y".replace(/[🚀🪐]/u, "-")'],
    ["an identifier", "(() => { const größe = 3; return größe; })()"],
  ])("preserves the meaning of %s", (_what, code) => {
    const ascii = asciiCode(code);
    expect(ascii).toMatch(/^[\0-\x7f]*$/);
    // biome-ignore lint/security/noGlobalEval: what a program means shows when it runs
    expect(globalThis.eval(ascii)).toEqual(globalThis.eval(code));
  });
});
