/** Tests the language server as a separate process, through the client library that VS Code uses. */
import { type ChildProcess, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import {
  type CompletionItem,
  createProtocolConnection,
  type Diagnostic,
  type Hover,
  type Location,
  type ProtocolConnection,
  StreamMessageReader,
  StreamMessageWriter,
} from "vscode-languageserver/node";
import { launcher } from "../../../../test/support/launcher.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";

const waitOptions = { timeout: 60_000 };

const library = `body environment_resources small(kib) { env_memory => "$(kib)"; }\n`;
const policy = `body common control { inputs => { "library.cf" }; bundlesequence => { "main" }; }
bundle agent main
{
  vars:
    "size" int => "262144";
  guest_environments:
    "web1" environment_host => "any",
      environment_state => "runing",
      environment_resources => small("$(size)");
}
`;

const directory = suiteDirectory();
let server: ChildProcess;
let client: ProtocolConnection;
const published = new Map<string, readonly Diagnostic[]>();
const uriOf = (name: string) => pathToFileURL(join(directory, name)).href;

beforeAll(async () => {
  writeFileSync(join(directory, "library.cf"), library);
  server = spawn(process.execPath, [launcher, "language-server", "--stdio"], {
    env: { ...process.env, BERTH_CONFIG: "/dev/null" },
    stdio: ["pipe", "pipe", "inherit"],
  });
  if (server.stdout === null || server.stdin === null) throw new Error("the server has no streams");
  client = createProtocolConnection(new StreamMessageReader(server.stdout), new StreamMessageWriter(server.stdin));
  client.onNotification("textDocument/publishDiagnostics", ({ uri, diagnostics }) => {
    published.set(uri, diagnostics);
  });
  client.listen();
  await client.sendRequest("initialize", { processId: process.pid, rootUri: null, capabilities: {} });
  await client.sendNotification("initialized", {});
  const textDocument = { uri: uriOf("site.cf"), languageId: "cfengine3", version: 1, text: policy };
  await client.sendNotification("textDocument/didOpen", { textDocument });
}, 60_000);

afterAll(async () => {
  const ended = new Promise((done) => server.once("exit", done));
  await client.sendRequest("shutdown");
  await client.sendNotification("exit");
  await ended;
  client.dispose();
}, 60_000);

/** Returns the position of the `|` in `marked`, which is an excerpt of the policy. */
function at(marked: string) {
  const offset = policy.indexOf(marked.replace("|", "")) + marked.indexOf("|");
  const before = policy.slice(0, offset).split("\n");
  const position = { line: before.length - 1, character: before.at(-1)?.length ?? 0 };
  return { textDocument: { uri: uriOf("site.cf") }, position };
}

async function labelsAt(marked: string): Promise<readonly string[]> {
  const items: CompletionItem[] = await client.sendRequest("textDocument/completion", at(marked));
  return items.map(({ label }) => label);
}

test("reports an error at its position, and clears it after an unsaved fix", async () => {
  await vi.waitFor(() => expect(published.get(uriOf("site.cf"))).toHaveLength(1), waitOptions);
  expect(published.get(uriOf("site.cf"))).toMatchObject([
    { severity: 1, code: "GUEST_UNKNOWN_OPTION", range: { start: { line: 7, character: 27 } } },
  ]);
  const change = async (version: number, text: string) => {
    const textDocument = { uri: uriOf("site.cf"), version };
    await client.sendNotification("textDocument/didChange", { textDocument, contentChanges: [{ text }] });
  };
  await change(2, policy.replace("runing", "running"));
  await vi.waitFor(() => expect(published.get(uriOf("site.cf"))).toEqual([]), waitOptions);
  await change(3, policy);
  await vi.waitFor(() => expect(published.get(uriOf("site.cf"))).toHaveLength(1), waitOptions);
});

test("offers completions that fit the position", async () => {
  expect(await labelsAt('environment_state => "|runing"')).toEqual([
    "create",
    "delete",
    "running",
    "suspended",
    "down",
  ]);
  expect(await labelsAt("environment_resources => |small")).toEqual(["small"]);
  expect(await labelsAt('small("$(|size)")')).toEqual(expect.arrayContaining(["size", "sys.host"]));
  expect(await labelsAt("  |vars:")).toEqual(expect.arrayContaining(["guest_environments", "methods"]));
  const attributes = await labelsAt("      |environment_resources =>");
  expect(attributes).toEqual(expect.arrayContaining(["environment_interface", "comment"]));
  expect(attributes).not.toContain("environment_host");
});

test("shows hover text for attributes and variables", async () => {
  const hover: Hover = await client.sendRequest("textDocument/hover", at("environment_|host"));
  expect(hover.contents).toMatchObject({ value: expect.stringContaining("the host that should run the guest") });
  const value: Hover = await client.sendRequest("textDocument/hover", at("$(si|ze)"));
  expect(value.contents).toMatchObject({ value: expect.stringContaining("262144") });
});

test("finds a body's definition in another file", async () => {
  const found: Location[] = await client.sendRequest("textDocument/definition", at("=> sm|all"));
  expect(found).toMatchObject([{ uri: uriOf("library.cf"), range: { start: { line: 0, character: 27 } } }]);
});
