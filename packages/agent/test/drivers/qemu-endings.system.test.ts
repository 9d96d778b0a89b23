import { expect, test } from "vitest";
import { ContractGround } from "../../../../test/support/drivers/contract-host.ts";
import { qemuHost } from "./qemu-host.ts";

test("a shutdown step succeeds if the guest exits while the request is being sent", async () => {
  const fixture = new ContractGround();
  await fixture.open(qemuHost);
  const domain = "ending";
  await fixture.perform({ kind: "define-domain", domain, xml: fixture.host.guestXml(domain, { deaf: true }) });
  // libvirt may lose the guest's monitor before, during or after the request; about one time in fifteen it is during.
  for (let round = 0; round < 10; round += 1) {
    await fixture.perform({ kind: "start-domain", domain, paused: false, discardSave: false });
    const shutdown = fixture.perform({ kind: "shutdown-domain", domain, timeoutMs: 600_000 });
    await Promise.all([shutdown, fixture.perform({ kind: "destroy-domain", domain })]);
    expect((await fixture.domainNamed(domain))?.state).toBe("shutoff");
  }
  await fixture.close();
}, 120_000);
