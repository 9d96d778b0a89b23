/** The set-up for Emacs that the manual shows, in a real Emacs. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, test } from "vitest";

const launcher = fileURLToPath(new URL("../../bin/berth.js", import.meta.url));
const page = readFileSync(new URL("../../../../docs/writing-policy.md", import.meta.url), "utf8");
const setUp = /## Emacs[\s\S]*?```elisp\n([\s\S]*?)```/.exec(page)?.[1] ?? "";

const policy = `bundle agent main
{
guest_environments:
  "web1"
    environment_host => "any",
    environment_typ => "test";
}
`;

/** Opens the policy as a person would, waits for findings, and asks what the word at the cursor means. */
const visit = `(package-initialize)
(require 'eglot)
${setUp}
(setq eglot-sync-connect 60 eglot-connect-timeout 120)
(find-file "guests.cf")
(unless (eglot-managed-p) (call-interactively #'eglot))
(with-timeout (90 (error "no findings"))
  (while (null (flymake-diagnostics)) (accept-process-output nil 0.2)))
(dolist (one (flymake-diagnostics))
  (message "line %s: %s" (line-number-at-pos (flymake-diagnostic-beg one)) (flymake-diagnostic-text one)))
(search-forward "environment_h")
(message "%s" (jsonrpc-request (eglot-current-server) :textDocument/hover (eglot--TextDocumentPositionParams)))
(eglot-shutdown (eglot-current-server))
`;

let directory: string;
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "berth-emacs-"));
  mkdirSync(join(directory, "bin"));
  symlinkSync(launcher, join(directory, "bin", "berth"));
  writeFileSync(join(directory, "guests.cf"), policy);
  writeFileSync(join(directory, "visit.el"), visit);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function emacs(...args: readonly string[]) {
  const env = {
    ...process.env,
    HOME: directory,
    BERTH_CONFIG: "/dev/null",
    PATH: `${join(directory, "bin")}:${process.env.PATH}`,
  };
  return spawnSync("emacs", ["--batch", ...args], { cwd: directory, env, encoding: "utf8", timeout: 200_000 });
}

test("Emacs shows findings and explanations with the set-up of the manual", { timeout: 240_000 }, () => {
  const { stderr } = emacs("-l", "visit.el");
  expect(stderr).toMatch(/^line 6: .*no attribute environment_typ/m);
  expect(stderr).toContain("Class that is defined on the host that should run the guest");
});
