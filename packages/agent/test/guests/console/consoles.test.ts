import { expect, it } from "vitest";
import { Consoles } from "../../../src/guests/console/consoles.ts";
import { deliver, hostContext } from "../../core/host-context.ts";

/** Returns the owner's response to an `open` call from a host that skipped its own authorization check. */
async function responseTo(from: string) {
  const context = hostContext("h1");
  const members = [
    { hostId: "h1", role: "voter", hypervisor: true },
    { hostId: "h2", role: "member", hypervisor: true },
    { hostId: "h3", role: "observer", hypervisor: true },
    { hostId: "witness", role: "voter", hypervisor: false },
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

it("refuses observers, witnesses and former members before checking the guest", async () => {
  expect(await responseTo("h2")).toMatchObject({ failure: { message: "h1 does not own web1" } });
  for (const from of ["h3", "witness", "removed"])
    expect(await responseTo(from)).toMatchObject({ body: null, failure: { code: "NOT_AUTHORISED" } });
});

/** Returns h2's consoles, connected to those of h1, which owns no guest. */
function connectedCaller({ state = "up" } = {}): Consoles {
  const members = ["h1", "h2"].map((hostId) => ({ hostId, role: "voter", hypervisor: true }));
  const hosts = new Map<string, Consoles>();
  for (const { hostId } of members) {
    const network = {
      self: hostId,
      members: () => members.map((member) => ({ member, state })),
      onPeerDown: () => () => {},
      sendNotice(to: string, notice: Parameters<typeof deliver>[2]) {
        deliver(hosts.get(to), hostId, notice);
        return { kind: "queued" };
      },
    };
    const dependencies = {
      ...hostContext(hostId),
      network,
      agent: { remoteOrders: true },
      membership: { members: { members } },
      ownership: { owns: () => false },
    };
    hosts.set(hostId, new Consoles(dependencies as unknown as ConstructorParameters<typeof Consoles>[0]));
  }
  return hosts.get("h2") as Consoles;
}

const session = "0".repeat(32);

it.each(["h1", "h2"])("returns the replies and errors of %s to a caller on h2", async (host) => {
  const caller = connectedCaller();
  expect(await caller.call(host, "read", { session })).toEqual({ data: "", end: { reason: "expired" } });
  expect(await caller.call(host, "write", { session, data: "" })).toEqual({ accepted: false });
  expect(await caller.call(host, "close", { session })).toEqual({});
  const invalid = { code: "OPERATION_INVALID", message: "invalid console request (read)" };
  await expect(caller.call(host, "read", { session: "short" })).rejects.toMatchObject(invalid);
});

it("fails a call to a host that is down", async () => {
  const call = connectedCaller({ state: "down" }).call("h1", "close", { session });
  await expect(call).rejects.toMatchObject({ code: "AGENT_UNREACHABLE" });
});
