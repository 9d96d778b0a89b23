/** Every program that Berth runs must have a package in `berth doctor`'s table, which the Debian package declares. */
import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { programPackages } from "../../../packages/agent/src/doctor/programs.ts";

const checkout = fileURLToPath(new URL("../../..", import.meta.url));
const read = (path: string) => readFileSync(join(checkout, path), "utf8");
const bash = (...args: string[]) => execFileSync("bash", args, { cwd: checkout, encoding: "utf8" });
const captures = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, word = ""]) => word);
const known = new Set(Object.values(programPackages).flatMap(({ programs }) => programs.split(" ")));

function withoutStrings(script: string): string {
  const open: string[] = [];
  let code = "";
  for (let at = 0; at < script.length; at += 1) {
    const [char = "", inside] = [script[at], open.at(-1)];
    if (inside === "'" || (inside === '"' && char === '"')) {
      if (char === inside) open.pop();
    } else if (char === "\\") at += 1;
    else if (script.startsWith("$(", at)) {
      open.push("(");
      code += ";";
    } else if (inside === "(" && char === ")") {
      open.pop();
      code += " ";
    } else if (inside !== '"') {
      if (char === "'" || char === '"') open.push(char);
      code += char;
    }
  }
  return code;
}

it("the table of programs has every program that an installed script runs", () => {
  const forDevelopers = ["deploy/deb.sh", "deploy/compose.sh"];
  const files = globSync("deploy/{*.sh,lib/*.sh,drbd-fence-peer,debian/*,fence/*}", { cwd: checkout });
  // `bash --pretty-print` drops comments and puts each `case` pattern on its own line.
  const scripts = files.filter((file) => !forDevelopers.includes(file)).map((file) => bash("--pretty-print", file));
  const code = scripts
    .map((script) => withoutStrings(script.replaceAll(/^[^(\n]*\)$|\$?\(\(.*?\)\)/gm, "")))
    .join("\n");
  const own = new Set([...captures(code, /^\s*(?:function )?(\w+) \(\)/gm), ...bash("-c", "compgen -bk").split("\n")]);
  const command =
    /(?:^|[;|&(]|\b(?:if|elif|while|until|then|do|exec) )\s*(?:! |\w+=[^\s;]* )*([a-z][\w-]*)(?=[\s;]|$)/gm;
  const used = new Set(captures(code.replaceAll(/\b(if|elif|while|until|exec) /g, ";"), command));
  expect([...used]).toEqual(expect.arrayContaining(["virsh", "setfattr", "curl", "sha256sum", "systemd-notify"]));
  expect([...used].filter((word) => !own.has(word) && !known.has(word))).toEqual([]);
});

it("the table of programs has every program that the sources run", () => {
  const files = globSync("packages/{agent,cli,drivers,fleet,host-policy,p2p,runtime,storage}/src/**/*.ts", {
    cwd: checkout,
  });
  const direct = /(?<![#.])\b(?:spawn|spawnSync|execFile|execFileSync|run)\(\s*"([\w-]+)"|#tool\("([\w-]+)"/g;
  const asList =
    /(?:\brun(?:Tool)?\(|\b(?:runProbe|runCephTool)\([\w", ]*|\bcommand(?::| =) )\[\s*(?:\.\.\.\[)?(?:"env", )?"([\w-]+)"/g;
  const used = files.flatMap((file) => {
    const text = read(file);
    return [...text.matchAll(direct), ...text.matchAll(asList)].map(([, name, other]) => name ?? other ?? "");
  });
  expect(used).toEqual(expect.arrayContaining(["ss", "qemu-img", "tar", "rbd", "lvchange", "sg_persist", "drbdsetup"]));
  expect(used.filter((name) => !known.has(name))).toEqual([]);
});

it("the Debian package declares every non-essential package, and depends on none that a minimal witness lacks", () => {
  const field = (name: string) => new RegExp(`^${name}: (.*)`, "m").exec(read("deploy/deb.sh"))?.[1]?.split(", ");
  for (const [name, { relation }] of Object.entries(programPackages))
    if (relation !== "essential") expect(field(relation)).toContain(name);
  expect(field("Depends")).toEqual(["libc6 (>= 2.28)", "libstdc++6", "passwd"]);
});
