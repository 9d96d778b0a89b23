import { chmodSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { run } from "../support/terminal-double.ts";

let directory = "";
beforeEach(() => {
  directory = testDirectory();
});

const untidy = 'bundle agent main\n{ vars: "a" string=>"b"; }\n';
const tidy = 'bundle agent main\n{\nvars:\n  "a" string => "b";\n}\n';

describe("berth fmt", () => {
  it("formats the files in a directory, lists the changed ones and keeps their mode", async () => {
    mkdirSync(join(directory, "lib"));
    const [first, second] = [join(directory, "promises.cf"), join(directory, "lib", "more.cf")];
    writeFileSync(first, tidy);
    writeFileSync(second, untidy);
    chmodSync(second, 0o640);
    const checked = await run(["fmt", "--check", directory]);
    expect(checked).toMatchObject({ exitCode: 1, stdout: `${second}\n`, stderr: "2 files: 1 would change\n" });
    expect(readFileSync(second, "utf8")).toBe(untidy);
    expect(await run(["fmt", directory])).toMatchObject({ exitCode: 0, stdout: `${second}\n` });
    expect(readFileSync(second, "utf8")).toBe(tidy);
    expect(statSync(second).mode & 0o777).toBe(0o640);
    expect(await run(["fmt", "--check", directory])).toMatchObject({ exitCode: 0, stdout: "" });
  });

  it("keeps the bits of a mode that the umask would clear", async () => {
    const file = join(directory, "promises.cf");
    writeFileSync(file, untidy);
    chmodSync(file, 0o664);
    const umask = process.umask(0o022);
    await run(["fmt", file]).finally(() => process.umask(umask));
    expect(readFileSync(file, "utf8")).toBe(tidy);
    expect(statSync(file).mode & 0o777).toBe(0o664);
  });

  it("skips and reports files with errors or in an encoding other than UTF-8", async () => {
    const [broken, foreign] = [join(directory, "broken.cf"), join(directory, "foreign.cf")];
    writeFileSync(broken, "bundle agent main {");
    writeFileSync(foreign, Buffer.from(`# caf\u00e9\n${untidy}`, "latin1"));
    const { exitCode, stderr } = await run(["fmt", broken, foreign]);
    expect(exitCode).toBe(1);
    expect(stderr).toContain(`${broken}:1:`);
    expect(stderr).toContain("line 1 is not valid UTF-8; save it as UTF-8");
    expect(readFileSync(broken, "utf8")).toBe("bundle agent main {");
    expect((await run(["fmt", join(directory, "none.cf")])).exitCode).toBe(4);
  });
});
