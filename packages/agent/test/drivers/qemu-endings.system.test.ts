import { expect, test } from "vitest";
import { ContractGround } from "../../../../test/support/drivers/contract-host.ts";
import { qemuHost } from "./qemu-host.ts";

test("a shutdown step succeeds if the guest exits while the request is being sent", async () => {
  const ground = new ContractGround();
  await ground.open(qemuHost);
  const domain = "ending";
  await ground.perform({ kind: "define-domain", domain, xml: ground.host.guestXml(domain, { deaf: true }) });
  // libvirt may lose the guest's monitor before, during or after the request; about one time in fifteen it is during.
  for (let round = 0; round < 10; round += 1) {
    await ground.perform({ kind: "start-domain", domain, paused: false, discardSave: false });
    const shutdown = ground.perform({ kind: "shutdown-domain", domain, timeoutMs: 600_000 });
    await Promise.all([shutdown, ground.perform({ kind: "destroy-domain", domain })]);
    expect((await ground.domainNamed(domain))?.state).toBe("shutoff");
  }
  await ground.close();
}, 120_000);
