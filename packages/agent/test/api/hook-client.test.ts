import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { ownedGuestsPath } from "@berth/dead-man/owned-guests";
import { promisedGuestsPath, writePromisedGuests } from "@berth/fleet/store/promised-guests-file";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { checksummedLine } from "@berth/runtime/state/checksummed-line";
import { beforeEach, describe, expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { requestHookVerdict } from "../../src/api/hook/hook-client.ts";

let directory = "";
beforeEach(() => {
  directory = testDirectory();
});

const verdictFor = (guest: string, operation = "prepare", subOperation = "begin") =>
  requestHookVerdict({ guest, operation, subOperation, agent: defaultAgentConfig(directory), stateDir: directory });

describe("libvirt's hook without an agent", () => {
  test("allows a guest that is unknown to Berth", async () => {
    expect(await verdictFor("web1")).toEqual({ kind: "allowed" });
  });

  test("refuses a guest that this host owned, with a reason", async () => {
    writeFileSync(ownedGuestsPath(directory), `${checksummedLine(JSON.stringify(["web1"]))}\n`);
    const refused = await verdictFor("web1");
    expect(refused).toMatchObject({ kind: "refused" });
    expect(JSON.stringify(refused)).toMatch(/web1 may run on another host.*is not responding.*start the agent first/);
    expect(await verdictFor("web2")).toEqual({ kind: "allowed" });
  });

  test("refuses a guest that policy promised in the last agent run, even before a reboot", async () => {
    writePromisedGuests(directory, ["web1"]);
    expect(await verdictFor("web1")).toMatchObject({ kind: "refused" });
    expect(await verdictFor("web2")).toEqual({ kind: "allowed" });
  });

  test.each([
    ["owned", ownedGuestsPath],
    ["promised", promisedGuestsPath],
  ])("refuses every guest while the list of %s guests is damaged", async (_, pathOf) => {
    writeFileSync(pathOf(directory), "00000000 []\n");
    expect(await verdictFor("web1")).toMatchObject({ kind: "refused" });
  });

  test.each([
    ["stopped", "end"],
    ["release", "end"],
    ["prepare", "end"],
    ["started", "begin"],
  ])("allows the operation %s %s", async (operation, subOperation) => {
    writePromisedGuests(directory, ["web1"]);
    expect(await verdictFor("web1", operation, subOperation)).toEqual({ kind: "allowed" });
  });
});

test("a guest that is neither owned nor promised starts even if the agent hangs", async () => {
  const agent = { ...defaultAgentConfig(directory), socketPath: join(directory, "agent.sock") };
  const received: string[] = [];
  const hungAgent = createServer((socket) => socket.on("data", (data) => received.push(String(data))));
  await new Promise<void>((done) => hungAgent.listen(agent.socketPath, done));
  const xml = "<domain/>";
  const request = { guest: "stray", operation: "prepare", subOperation: "begin", xml, agent, stateDir: directory };
  expect(await requestHookVerdict(request)).toEqual({ kind: "allowed" });
  expect(received.join("")).toContain('"xml":"<domain/>"');
  hungAgent.close();
});
