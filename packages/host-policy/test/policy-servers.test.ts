import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { afterAll, beforeAll, expect, test } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { loadPolicy } from "../src/policy-load.ts";
import { createServerQuery } from "../src/policy-servers.ts";

const directory = suiteDirectory();
const files = [join(directory, "p.cf")] as const;
const queries: string[] = [];
/** The server runs on this thread, so it can respond only if the evaluation does not block the thread. */
const server = createServer((socket) => {
  socket.on("error", () => {});
  socket.on("data", (query) => {
    queries.push(String(query));
    socket.write(`ready for ${query}`);
  });
});
let port = "";

beforeAll(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  port = String((server.address() as AddressInfo).port);
  const vars = `"hosts" slist => { "127.0.0.1" }; "text" string => readtcp("127.0.0.1", ${port}, "a", 5);
    "good" int => selectservers(@(hosts), ${port}, "b", "ready.*", 99, "up");
    "bad" int => selectservers(@(hosts), ${port}, "b", "busy.*", 99, "none");`;
  writeFileSync(files[0], `bundle agent main { vars: ${vars} reports: "$(text) $(good) $(up[0]) $(bad)"; }`);
});

afterAll(() => {
  server.close();
});

test("makes no network query unless the configuration allows it, and reports a diagnostic", async () => {
  const { diagnostics } = await loadPolicy({ files, config: defaultConfig, othersWait: true });
  expect(diagnostics.map(({ code }) => code)).toEqual(Array(3).fill("POLICY_NETWORK_NOT_ALLOWED"));
  expect(queries).toEqual([]);
});

test("runs each query once without blocking the agent's thread", async () => {
  const { reports } = await loadPolicy({ files, config: { ...defaultConfig, allowNetwork: true }, othersWait: true });
  expect(reports).toEqual(["ready 1 127.0.0.1 0"]);
  expect(queries).toEqual(["a", "b"]);
}, 30_000);

test("returns undefined for a host that does not respond before the timeout", () => {
  expect(createServerQuery(300)({ hosts: ["127.0.0.1"], port, query: "", bytes: 9 })).toEqual([undefined]);
});
