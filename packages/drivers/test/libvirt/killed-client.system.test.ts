import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { startTestDriverLibvirtd } from "../../../../test/support/libvirtd.ts";
import { openLibvirtHypervisor } from "../../src/libvirt/libvirt-hypervisor.ts";

test("libvirtd survives a driver whose sockets close during its calls, as when the agent is killed", async () => {
  await using host = await startTestDriverLibvirtd();
  const sockets: Socket[] = [];
  const onSocket = (message: unknown) => void sockets.push((message as { socket: Socket }).socket);
  subscribe("net.client.socket", onSocket);
  onTestFinished(() => void unsubscribe("net.client.socket", onSocket));

  let interrupted = 0;
  for (let round = 0; round < 1_000; round++) {
    const hypervisor = await openLibvirtHypervisor(host.testUri());
    const reads = Array.from({ length: 12 }, () => hypervisor.domainXml(["test"], "inactive"));
    const results = Promise.allSettled(reads);
    await reads[round % 5];
    for (const socket of sockets.splice(0)) socket.destroy();
    if ((await results).some(({ status }) => status === "rejected")) interrupted++;
  }

  expect(interrupted).toBeGreaterThan(100);
  // libvirtd logs this when two threads free the same callbacks, which does not always crash it.
  expect(await host.log()).not.toMatch(/unexpected .* event deregister/);
});
