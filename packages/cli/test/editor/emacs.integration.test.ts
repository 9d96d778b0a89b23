/** Tests the manual's Emacs configuration in a real Emacs. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { launcher } from "../../../../test/support/launcher.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";

const page = readFileSync(new URL("../../../../docs/editors.md", import.meta.url), "utf8");
const setUp = /## Emacs[\s\S]*?```elisp\n([\s\S]*?)```/.exec(page)?.[1] ?? "";

const policy = `bundle agent main
{
guest_environments:
  "web1"
    environment_host => "any",
    environment_typ => "test";
}
`;

/** Emacs Lisp that opens the policy, waits for diagnostics and requests hover text. */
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

const directory = suiteDirectory();
beforeAll(() => {
  mkdirSync(join(directory, "bin"));
  symlinkSync(launcher, join(directory, "bin", "berth"));
  writeFileSync(join(directory, "guests.cf"), policy);
  writeFileSync(join(directory, "visit.el"), visit);
});

function emacs(...args: readonly string[]) {
  const env = {
    ...process.env,
    HOME: directory,
    BERTH_CONFIG: "/dev/null",
    PATH: `${join(directory, "bin")}:${process.env.PATH}`,
  };
  return spawnSync("emacs", ["--batch", ...args], { cwd: directory, env, encoding: "utf8", timeout: 200_000 });
}

test("Emacs shows diagnostics and hover text with the manual's configuration", { timeout: 240_000 }, () => {
  const { stderr } = emacs("-l", "visit.el");
  expect(stderr).toMatch(/^line 6: .*no attribute environment_typ/m);
  expect(stderr).toContain("Class that is defined on the host that should run the guest");
});
