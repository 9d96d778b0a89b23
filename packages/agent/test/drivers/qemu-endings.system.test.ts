import { expect, test } from "vitest";
import { ContractGround } from "../../../../test/support/drivers/contract-host.ts";
import { qemuHost } from "./qemu-host.ts";

test("a guest that ends at the moment at which it is asked to shut down is off, and its stop no failure", async () => {
  const ground = new ContractGround();
  await ground.open(qemuHost);
  const domain = "ending";
  await ground.perform({ kind: "define-domain", domain, xml: ground.host.guestXml(domain, { deaf: true }) });
  // libvirt may lose its line to the guest before, while or after it passes the request on: one time in fifteen it is while.
  for (let round = 0; round < 10; round += 1) {
    await ground.perform({ kind: "start-domain", domain, paused: false, discardSave: false });
    const shutdown = ground.perform({ kind: "shutdown-domain", domain, timeoutMs: 600_000 });
    await Promise.all([shutdown, ground.perform({ kind: "destroy-domain", domain })]);
    expect((await ground.domainNamed(domain))?.state).toBe("shutoff");
  }
  await ground.close();
}, 120_000);
