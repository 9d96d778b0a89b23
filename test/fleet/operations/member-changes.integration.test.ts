import { join } from "node:path";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { expect, it, vi } from "vitest";
import { startFakeFleet } from "../../../packages/cli/test/support/fake-agent.ts";
import { run } from "../../../packages/cli/test/support/terminal-double.ts";
import { typingFleet } from "../../support/fleet/cli-fleet.ts";

it("the next command finds the local agent on the member list that a command has signed", async () => {
  const { fleet, berth, items, calm } = await typingFleet({ guests: [] });
  await calm();
  const stored = () => openFleetHome(fleet.host("h1").config.stateDir).members;
  for (const line of ["fleet voters --set h1", "fleet role h2 member", "keys rotate"]) {
    await berth("h1", line);
    expect(fleet.snapshot("h1").members, line).toEqual(stored());
  }
  await berth("h1", "fleet remove h3 --force --reason lost --yes");
  expect((await items("h1", "get hosts")).map(({ name }) => name)).toEqual(["h1", "h2"]);
});

it("not even a forced removal takes the quorum away", async () => {
  const { berth, items, calm } = await typingFleet({ guests: [] });
  await calm();
  await berth("h1", "fleet remove h3 --force --reason lost --yes");
  expect(await berth("h1", "fleet remove h2 --force --reason lost --yes", 6)).toContain("no quorum without h2");
  await berth("h1", "fleet role h2 member");
  await vi.waitFor(() => berth("h1", "fleet remove h2 --yes"), { timeout: 30_000 });
  expect((await items("h1", "get hosts")).map(({ name }) => name)).toEqual(["h1"]);
});

it("warns of an agent that keeps its old member list, and succeeds silently without an agent", async () => {
  const { directory, agent } = await startFakeFleet();
  const stateDir = join(directory, "h1");
  await makeFleet([{ host: "h1", stateDir, listen: ["/ip4/192.0.2.1/tcp/7946"], hypervisor: true }], { fleet: "shop" });
  const snapshot = agent.snapshot();
  agent.setSnapshot({ ...snapshot, members: { ...snapshot.members, number: 1 } });
  const rotate = () => run(["keys", "rotate", "--state-dir", stateDir, "--socket", agent.socketPath]);
  const warning = expect.stringMatching(/warning: member list 2 is stored, but this host's agent does not use it yet/);
  expect(await rotate()).toMatchObject({ exitCode: 0, stderr: warning });
  await agent.close();
  expect(await rotate()).toMatchObject({ exitCode: 0, stderr: expect.not.stringMatching(/warning|Waiting/) });
});
