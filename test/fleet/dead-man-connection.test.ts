import { expect, it, onTestFinished } from "vitest";
import { openLibvirtPower } from "../../packages/drivers/src/libvirt/libvirt-power.ts";
import { ScriptedServer } from "../../packages/node-libvirt/test/scripted-server.ts";

const waitOptions = { timeout: 20_000 };

it("the dead-man's libvirt connection is up again after a timed-out call as soon as it reconnects, without another call", async () => {
  await using server = await ScriptedServer.start(() => {}, { answerPings: true });
  const power = openLibvirtPower(server.uri);
  onTestFinished(() => power.close());
  await expect.poll(() => power.up, waitOptions).toBe(true);
  expect(await power.activeDomains()).toBeUndefined();
  expect(power.up).toBe(false);
  await expect.poll(() => power.up, waitOptions).toBe(true);
}, 60_000);
