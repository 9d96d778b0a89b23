import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { readAudit } from "@berth/fleet/membership/audit-trail";
import { openFleetHome, saveMembers } from "@berth/fleet/membership/fleet-home";
import { KeyCopyWatch } from "@berth/fleet/membership/key-copies";
import { checkSecret, createToken, readTokens } from "@berth/fleet/membership/token-store";
import { expect, it } from "vitest";
import type { FakeAgent } from "../support/fake-agent.ts";
import { useFleetFiles } from "../support/fleet-files.ts";
import { fleetSnapshot } from "../support/fleet-fixture.ts";
import { run } from "../support/terminal-double.ts";

let directory = "";
let agent: FakeAgent;
useFleetFiles((fixture) => {
  ({ directory, agent } = fixture);
});

function berth(line: string, host = "h1") {
  const argv = [...line.split(" "), "--state-dir", join(directory, host), "--socket", agent.socketPath];
  return run(argv, { environment: { USER: "ada" } });
}

it("a token that was open at the backup is refused after the restore", async () => {
  const { secret } = await createToken(join(directory, "h1"), { ttlMs: 3_600_000, role: "voter", nowMs: Date.now() });
  const judge = (host: string) =>
    checkSecret(readTokens(join(directory, host)), secret, { host: "h9", peerId: "p", role: "voter" }, 0);
  await berth(`fleet backup ${directory}/backup`);
  expect(await berth(`fleet restore ${directory}/backup`, "restored")).toMatchObject({ exitCode: 0 });
  expect(judge("h1").kind).toBe("granted");
  expect(judge("restored").kind).toBe("refused");
});

it("recommends a key rotation after removing a host that has the fleet key, or revoking any host", async () => {
  const troubles = new Map([["h4", { kind: "troubles" as const, host: [], guests: [], signs: true }]]);
  agent.setSnapshot({ ...fleetSnapshot(), troubles });
  expect((await berth("fleet remove h4")).stderr).toMatch(/h4 has the fleet key.*berth keys rotate/);
  expect((await berth("keys revoke h3 --reason stolen")).stderr).toMatch(/If h3 ever had.*berth keys rotate/);
  expect((await berth("fleet remove w --force --reason lost")).stderr).not.toContain("rotate");
});

it("a copy of the fleet key no longer counts after a rotation on another host", async () => {
  const [h1, h2] = [join(directory, "h1"), join(directory, "h2")];
  copyFileSync(join(h1, "fleet.key"), join(h2, "fleet.key"));
  const watch = new KeyCopyWatch(h2);
  expect((await berth("keys show", "h2")).stdout).toMatch(/fleet shop +yes/);
  expect(watch.holdsKey(openFleetHome(h2).members)).toBe(true);
  await berth("keys rotate");
  saveMembers(h2, openFleetHome(h1).members);
  const { stdout, stderr } = await berth("keys show", "h2");
  expect(stdout).toMatch(/fleet shop +public part/);
  expect(stderr).toContain("berth fleet key import");
  expect(watch.holdsKey(openFleetHome(h2).members)).toBe(false);
});

it.each([
  ["fleet init --fleet lab --host solo --listen /ip4/192.0.2.1/tcp/7946", "solo", /^fleet init lab/],
  ["token revoke --all", "h1", /^token revoke \w+/],
  ["fleet address /ip4/192.0.2.8/tcp/7946", "h1", /^fleet address/],
  ["fleet role h4 member", "h1", /^make h4 member/],
  ["fleet voters --set h1", "h1", /vote/],
  ["keys rotate", "h1", /^keys rotate/],
])("the audit trail records who ran %s", async (line, host, act) => {
  await berth("token create");
  expect(await berth(line, host)).toMatchObject({ exitCode: 0 });
  expect(readAudit(join(directory, host)).at(-1)).toMatchObject({ operator: "ada", act: expect.stringMatching(act) });
});
