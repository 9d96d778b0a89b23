import { expect, it } from "vitest";
import { Consoles } from "../../../src/guests/console/consoles.ts";
import { deliver, hostContext } from "../../core/host-context.ts";

/** Returns the owner's response to an `open` call from a host that skipped its own authorization check. */
async function responseTo(from: string) {
  const context = hostContext("h1");
  const members = [
    { hostId: "h1", role: "voter" },
    { hostId: "h2", role: "member" },
    { hostId: "h3", role: "observer" },
  ];
  const dependencies = {
    ...context,
    agent: { remoteOrders: true },
    membership: { members: { members } },
    ownership: { owns: () => false },
  };
  const consoles = new Consoles(dependencies as unknown as ConstructorParameters<typeof Consoles>[0]);
  deliver(consoles, from, { kind: "console-call", id: "1", call: "open", body: { guest: "web1", operator: "ann" } });
  await expect.poll(() => context.sent, { timeout: 30_000 }).toHaveLength(1);
  consoles.stop();
  return context.sent[0]?.notice;
}

it("refuses observers and former members before checking the guest", async () => {
  expect(await responseTo("h2")).toMatchObject({ failure: { message: "h1 does not own web1" } });
  for (const from of ["h3", "removed"])
    expect(await responseTo(from)).toMatchObject({ body: null, failure: { code: "NOT_AUTHORISED" } });
});
