/** Keys, backups, passphrases and tokens are accepted in any encoding that an editor or a shell may use. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { exportFleetKey } from "@berth/fleet/membership/key-export";
import { createNetworkKey, loadNetworkKey } from "@berth/p2p/identity/network-key";
import { expect, it } from "vitest";
import { useFleetFiles } from "../../packages/cli/test/support/fleet-files.ts";
import { run } from "../../packages/cli/test/support/terminal-double.ts";
import { readLogin } from "../../packages/drivers/src/esx/login-file.ts";
import { readSecret } from "../../packages/storage/src/fencing/fence-agent.ts";

let directory = "";
useFleetFiles(({ directory: folder }) => {
  directory = folder;
});

const berth = (line: string, host: string) => run([...line.split(" "), "--state-dir", join(directory, host)]);
const windows = (text: string) => `\ufeff${text.replaceAll("\n", "\r\n")}\r\n`;
const encoders = {
  "UTF-8 with a byte order mark": (text: string) => Buffer.from(windows(text)),
  "UTF-16LE": (text: string) => Buffer.from(windows(text), "utf16le"),
  "UTF-16BE": (text: string) => Buffer.from(windows(text), "utf16le").swap16(),
};

function save(name: string, bytes: Buffer): string {
  writeFileSync(join(directory, name), bytes, { mode: 0o600 });
  return join(directory, name);
}

it.each(Object.entries(encoders))("reads every secret that was saved as %s", async (_, encode) => {
  const resaved = (name: string) => save("resaved", encode(readFileSync(join(directory, name), "utf8")));
  await berth(`fleet key export ${directory}/export`, "h1");
  await berth(`fleet backup ${directory}/backup`, "h1");
  expect(await berth(`fleet key import ${resaved("export")}`, "h2")).toMatchObject({ exitCode: 0 });
  expect(await berth(`fleet key import ${resaved("h1/fleet.key")}`, "h3")).toMatchObject({ exitCode: 0 });
  expect(await berth(`fleet restore ${resaved("backup")}`, "new")).toMatchObject({ exitCode: 0 });
  expect(readSecret(save("fence", encode("pässword\n")))).toBe("pässword");
  expect(readLogin(save("login", encode("user: ann\npassword: pä\n")))).toMatchObject({ user: "ann", password: "pä" });
  const key = createNetworkKey();
  expect(Buffer.from(loadNetworkKey(save("network", encode(key)))).toString()).toBe(key.trimEnd());
});

it("reads a token that a shell pipes as UTF-16", () => {
  const source = new URL("../../packages/cli/src/membership/token-input.ts", import.meta.url);
  const program = `import { readToken } from "${source}"; console.log(await readToken("-", { terminal: {} }));`;
  const input = encoders["UTF-16LE"]("berth1-abc");
  const { stdout } = spawnSync(process.execPath, ["--input-type=module", "--eval", program], { input });
  expect(stdout.toString()).toBe("berth1-abc\n");
});

it.each([
  ["with the plain passphrase", "sésame"],
  ["with a passphrase that includes the byte order mark, as 0.2.0 read it", "\ufeffsésame"],
])(
  "accepts a passphrase file from Windows for a key that was encrypted %s",
  async (_, passphrase) => {
    const file = join(directory, "sealed");
    await exportFleetKey(join(directory, "h1"), { file, nowMs: 0, passphrase });
    const phrase = save("phrase", Buffer.from(windows("sésame")));
    expect(await berth(`fleet key import ${file} --passphrase-file ${phrase}`, "h2")).toMatchObject({ exitCode: 0 });
  },
  30_000,
);

it("does not print the contents of a damaged key file", async () => {
  const { stderr } = await berth(`fleet key import ${save("damaged", Buffer.from('{"key": c2VjcmV0}'))}`, "h2");
  expect(stderr).toContain("is not JSON");
  expect(stderr).not.toContain("c2Vj");
});
