import { readFileSync } from "node:fs";
import { join } from "node:path";
import { changeMembers } from "@berth/fleet/membership/fleet-ledger";
import { withMember } from "@berth/fleet/membership/member-changes";
import { createHostKey } from "@berth/p2p/identity/host-key";
import { describe, expect, test, vi } from "vitest";
import { hostItems } from "../../src/status/views/fleet-hosts.ts";
import { DaemonFleet } from "./daemon-fleet.ts";
import { builtGuest } from "./daemon-guests.ts";

function audit(fleet: DaemonFleet, host: string): object[] {
  const text = readFileSync(join(fleet.host(host).config.stateDir, "fleet-audit.jsonl"), "utf8");
  return text
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as object);
}

describe("an operator on another host", () => {
  test("can release a guest and drain, undrain and cordon a host, and both hosts audit the operator", async () => {
    await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1", { host: "h1|h2" })] });
    const owner = await fleet.agreedOwner("web1");
    const other = owner === "h1" ? "h2" : "h1";
    const h3 = fleet.agent("h3");
    await expect(
      h3.operate({ host: other, command: { kind: "release", guest: "web1" }, operator: "ann" }),
    ).rejects.toThrow(`${other} does not own web1`);
    await expect
      .poll(() => audit(fleet, other))
      .toContainEqual(expect.objectContaining({ operator: "ann", act: "refused: release web1" }));
    await h3.operate({ host: owner, command: { kind: "drain" }, operator: "ann" });
    await fleet.until(() => fleet.runningOn("web1"), [other]);
    await fleet.agreedOwner("web1");
    expect(fleet.snapshot(owner).draining).toBe(true);
    await h3.operate({ host: owner, command: { kind: "undrain" }, operator: "ann" });
    expect(fleet.snapshot(owner).draining).toBe(false);
    for (const host of [other, "h3"])
      await fleet.until(() => hostItems(fleet.snapshot(host)).find(({ name }) => name === owner)?.draining, false);
    await h3.operate({ host: other, command: { kind: "release", guest: "web1", to: owner }, operator: "ann" });
    await fleet.until(() => fleet.runningOn("web1"), [owner]);
    expect(audit(fleet, "h3")).toContainEqual(
      expect.objectContaining({ operator: "ann", act: `ask ${owner} to give its guests up (drain)` }),
    );
    expect(audit(fleet, owner)).toContainEqual(
      expect.objectContaining({ operator: "ann", act: "give its guests up (drain)", reason: "requested on h3" }),
    );
    await h3.operate({ host: other, command: { kind: "cordon" }, operator: "ann" });
    await fleet.until(() => hostItems(fleet.snapshot("h3")).find(({ name }) => name === other)?.cordoned, true);
    expect(audit(fleet, other)).toContainEqual(expect.objectContaining({ act: "take no new guests (cordon)" }));
    const events = fleet.agent(owner).events();
    expect(
      events.some(({ text }) => text === "ann on h3 asked this host to give its guests up (drain): accepted"),
    ).toBe(true);
  });

  test("is refused by a host with remote commands disabled, and by a witness", async () => {
    const agent = (host: string) => ({ remoteOrders: host !== "h2" });
    await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1")], witnesses: ["h3"], agent });
    await fleet.until(() => fleet.snapshot("h1").peers.every(({ state }) => state === "up"), true);
    const ask = (host: string) => fleet.agent("h1").operate({ host, command: { kind: "drain" }, operator: "ann" });
    await expect(ask("h2")).rejects.toThrow("remote_orders: false");
    await expect(ask("h3")).rejects.toThrow("witness");
    await fleet.stopAgent("h2");
    await fleet.until(() => ask("h2").catch(({ message }) => /cannot be reached/.test(message)), true);
  });
});

test("the adverts, reports and stored orders of a host end when another installation takes its name", async () => {
  await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1", { host: "h1" })] });
  await fleet.agreedOwner("web1");
  const keptOn = (host: string) => {
    const { gossip, facts, storedOrders = [] } = fleet.snapshot(host);
    return {
      adverts: gossip.some(({ what }) => what.origin === "h3"),
      facts: facts.has("h3"),
      orders: storedOrders.length,
    };
  };
  await fleet.cutPower("h3");
  await fleet.until(() => fleet.snapshot("h1").peers.filter(({ state }) => state === "up").length, 1);
  const cordon = () =>
    fleet.agent("h1").operate({ host: "h3", command: { kind: "cordon" }, operator: "ann", strict: true });
  await vi.waitFor(cordon, { timeout: 30_000, interval: 250 });
  await fleet.until(() => keptOn("h2"), { adverts: true, facts: true, orders: 1 });

  const { peerId } = await createHostKey();
  const successor = {
    hostId: "h3",
    peerId,
    disk: "new-store",
    addresses: [],
    role: "voter",
    hypervisor: true,
  } as const;
  await changeMembers(fleet.host("h1").config.stateDir, Date.now(), (list) =>
    withMember(list, successor, { replaces: true }),
  );
  for (const host of ["h1", "h2"]) await fleet.until(() => keptOn(host), { adverts: false, facts: false, orders: 0 });
});
