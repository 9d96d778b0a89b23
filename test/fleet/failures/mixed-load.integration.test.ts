import { expect, it, vi } from "vitest";
import { embeddedHosts, thisCheckout, waitOptions } from "../../support/embedded-hosts.ts";
import { latestCheckout } from "../../support/released-checkout.ts";

const { found, start, stop, berth, allRun } = embeddedHosts(["web1", "web2", "web3"]);

it("hosts of release 0.5.0 have an unknown load, and balancing works beside them", { timeout: 300_000 }, async () => {
  vi.stubEnv("BERTH_TEST_MINUTE_MS", "1000");
  await found(latestCheckout, "lan");
  await stop("h1");
  start("h1", thisCheckout);
  await allRun();
  await expect
    .poll(() => JSON.parse(berth("h1", "top", "-o", "json")), waitOptions)
    .toMatchObject({
      hosts: [
        { name: "h1", cpus_used: expect.any(Number) },
        { name: "h2", cpus_used: null },
        { name: "h3", cpus_used: null },
      ],
      unreachable: ["h2", "h3"].map((host) => ({
        host,
        reason: `${host} refused: its release does not support "loadUsage"`,
      })),
    });
  expect(berth("h1", "top")).toMatch(/^h2 +unknown /m);
  expect(JSON.parse(berth("h1", "balance", "--dry-run", "-o", "json"))).toMatchObject({ items: [] });
});
