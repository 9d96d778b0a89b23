/** A guest stops under a standby while the fleet is upgraded from the latest release. */
import { expect, test } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { installReleasedCheckout, releases } from "../../support/released-checkout.ts";

const checkout = installReleasedCheckout(releases.latest);
const names = ["h1", "h2", "h3"];
const soon = { timeout: 90_000, interval: 500 };

test.each([
  ["a new standby beside old peers", "owner"],
  ["an old standby beside new peers", "peers"],
])("%s gives up its lease for a guest that has crashed", { timeout: 400_000 }, async (_, upgraded) => {
  await using fleet = await Fleet.start({ profile: "lan", guests: [{ name: "web" }], checkout });
  await fleet.calm(["web"]);
  const owner = await fleet.ownerOf("web");
  const peers = fleet.hosts.filter((host) => host !== owner);
  for (const host of upgraded === "owner" ? [owner] : peers) {
    await host.upgradeAgent();
    await host.restart("dead-man");
    await expect.poll(() => host.isReady(names), soon).toBe(true);
  }
  await fleet.calm(["web"]);
  // The charter's guests are refreshed every 3 s.
  await fleet.pass(fleet.profile.fenceMs);
  await owner.daemon("agent").kill();
  await owner.signalGuest("web", "KILL");
  await fleet.until("web runs on a peer", ({ spans }) => spans.some(({ host, open }) => open && host !== owner.name), {
    withinMs: 90_000,
  });
  expect(owner.deadManLog()).toContain("STANDBY_GIVES_UP");
});
