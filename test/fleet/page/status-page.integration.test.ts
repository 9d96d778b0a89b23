// @module-tag exclusive
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startApi } from "@berth/agent/api/start-api";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { serveExampleFleet } from "../../manual/example-fleet.ts";
import { seriousFaults } from "../../support/browser/accessibility.ts";
import { Browser } from "../../support/browser/browser.ts";
import { fakeAgent, recordingLog } from "../../support/fake-agent.ts";
import { buildSnapshot, type FleetLayout, guestAdvertEntry } from "../../support/snapshot-builder.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { startLiveFleet } from "./live-fleet.ts";
import { servePage } from "./page-server.ts";

let browser: Browser;
beforeAll(async () => {
  browser = await Browser.open();
});
afterAll(() => browser?.close());
beforeEach(async () => {
  browser.complaints.length = 0;
  await browser.view({});
});

/** Opens the page of a fake agent. Later changes to the returned state appear at the next request. */
async function show(moment: FleetLayout): Promise<{ readonly url: string; moment: FleetLayout }> {
  const page = { moment, url: "" };
  const directory = testDirectory();
  const socketPath = join(directory, "agent.sock");
  const agent = fakeAgent(() => buildSnapshot(page.moment));
  const config = { socketPath, socketGroup: "", httpListen: "", httpNames: [] };
  const api = await startApi({ agent, config, log: recordingLog().log });
  const server = await servePage(() => socketPath);
  onTestFinished(async () => {
    await browser.go("about:blank");
    await server.close();
    await api.close();
  });
  page.url = server.url;
  await browser.go(server.url);
  return page;
}

const text = (selector: string) =>
  browser.value<string>(`document.querySelector(${JSON.stringify(selector)})?.innerText ?? ""`);
const count = (selector: string) =>
  browser.value<number>(`document.querySelectorAll(${JSON.stringify(selector)}).length`);
const names = () =>
  browser.value<string[]>("[...document.querySelectorAll('#guests tbody th')].map((cell) => cell.innerText)");
const focused = () => browser.value<string>("document.activeElement.textContent");

/** Checks the page in both themes and on a phone. `BERTH_PICTURES=DIRECTORY` keeps screenshots. */
async function inspect(name: string): Promise<void> {
  for (const [variant, view] of Object.entries({ dark: { dark: true }, phone: { width: 390 }, light: {} })) {
    await browser.view(view);
    await browser.until(
      `document.documentElement.matches(".pf-v6-theme-dark") === ${variant === "dark"} && document.getAnimations().length === 0`,
    );
    if (process.env.BERTH_PICTURES)
      writeFileSync(`${process.env.BERTH_PICTURES}/${name}-${variant}.png`, await browser.picture());
    expect.soft(await seriousFaults(browser), variant).toEqual([]);
    expect.soft(await browser.value("document.documentElement.scrollWidth <= innerWidth"), variant).toBe(true);
  }
}

const three = ["h1", "h2", "h3"];

describe("the status page", () => {
  it("draws the load of the last hour or day, and sorts by it", async () => {
    const fleet = await serveExampleFleet(testDirectory());
    const server = await servePage(() => fleet.socketPath);
    onTestFinished(async () => {
      await browser.go("about:blank");
      await server.close();
      await fleet.close();
    });
    await browser.go(`${server.url}?guests=-Disk`);
    expect(await names()).toEqual(["db1", "mail", expect.stringMatching(/^web/), expect.stringMatching(/^web/)]);
    expect([await count("#guests .graph"), await count("#hosts .graph")]).toEqual([4 * 3, 3 * 4]);
    expect(await text("#guests tbody tr")).toContain("16GiB\ntakes 12GiB");
    await inspect("load");
    await browser.value("document.querySelector('.period a').click()");
    await browser.until("document.querySelector('#hosts .graph').title.startsWith('CPU in the last day')");
    await browser.value("document.querySelector('#guests tbody th a').click()");
    await browser.until("document.querySelectorAll('#guest .graph').length === 4");
    expect(await text("#guest")).toContain("Load in the last day");
    await inspect("load-of-guest");
    expect(browser.complaints).toEqual([]);
  });

  it("shows a failover live, and afterward lists its events", async () => {
    const fleet = await startLiveFleet(4);
    onTestFinished(() => fleet.down());
    const server = await servePage(() => fleet.socketOf("h1"));
    onTestFinished(() => server.close());
    await browser.go(server.url);
    await expect
      .poll(() => text("#verdict"), { timeout: 60_000 })
      .toMatch(/All 4 guests running.*All 4 would survive/s);
    const victim = await fleet.losePower("h1");
    await expect.poll(() => text("#hosts tr:has(.pf-m-red) th"), { timeout: 60_000 }).toBe(victim);
    await fleet.allRun();
    // The page is never reloaded, so these updates come from its script.
    await expect
      .poll(() => text("#verdict"), { timeout: 60_000 })
      .toMatch(/All 4 guests running.*0 of 4 would survive/s);
    await expect.poll(() => text("#story"), { timeout: 60_000 }).toMatch(`Failover: ${victim} became unreachable`);
    const other = three.find((host) => host !== "h1" && host !== victim);
    await expect.poll(() => text("#story"), { timeout: 60_000 }).toMatch(new RegExp(`run?s? on (h1|${other})`));
    await inspect("failover");
    expect(browser.complaints).toEqual([]);
  }, 300_000);

  it("shows a duplicate guest on both hosts, with the command that suspends the stray copy", async () => {
    const stray = guestAdvertEntry("h2", "web1", { epoch: 0 });
    await show({ hosts: three, guests: { web1: "h1", web2: "h2" }, gossip: [stray] });
    expect(await text("#findings summary")).toBe("web1 runs on more than one host: on h1 and h2");
    expect(await count("#guests .pf-m-red")).toBe(2);
    expect(await text("#findings .do")).toMatch(/^on h2\s+virsh suspend web1/);
    expect(await browser.value("document.title")).toBe("✕ web1 runs on more than one host: on h1 and h2, shop");
  });

  it("is complete without JavaScript, including a guest's explanation", async () => {
    await browser.view({ scripts: false });
    const { url } = await show({ hosts: three, guests: { web1: "h1", web2: "h2", db1: null } });
    expect(await text("#findings summary")).toBe("db1 runs on no host");
    expect(await browser.value("getComputedStyle(document.querySelector('.copy')).display")).toBe("none");
    await browser.go(`${url}?guest=web2`);
    expect(await text("#guest .conclusion")).toBe("web2 runs on h2.");
    await browser.go(`${url}?search=web&guests=-Name`);
    expect(await names()).toEqual(["web2", "web1"]);
  });

  it("escapes HTML in text from the policy and from hosts", async () => {
    const name = `<img src=x onerror="document.title='taken'">`;
    await show({
      hosts: three,
      guests: { [name]: null },
      change: { degraded: ["<script>document.title='taken'</script>"] },
    });
    expect(await names()).toContain(name);
    expect(await count("main img, main script")).toBe(0);
    expect(await browser.value("document.title")).not.toBe("taken");
    const fetchPolicy = "fetch(location.href).then((answer) => answer.headers.get('content-security-policy'))";
    expect(await browser.value(fetchPolicy)).toMatch(/^default-src 'none'; style-src 'self'; script-src 'self'; /);
    expect(browser.complaints).toEqual([]);
  });

  it("lists first the stopped guests among 2,000 on 50 hosts, and finds the others by keyboard", async () => {
    const hosts = Array.from({ length: 50 }, (_, index) => `h${index + 1}`);
    const guests = Object.fromEntries(
      Array.from({ length: 2_000 }, (_, index) => [`web${index + 1}`, hosts[index % 50] ?? null]),
    );
    const page = await show({ hosts, guests });
    expect(await text("#guests nav")).toContain("1 to 25 of 2,000");
    page.moment = { hosts, guests: { ...guests, web777: null } };
    await expect.poll(() => text("#guests tbody th")).toBe("web777");
    await browser.value("document.querySelector('#guests nav a').click()");
    await expect.poll(() => text("#guests tbody th")).toBe("web25");
    await browser.press("/");
    await browser.type("web199");
    await expect.poll(names).toHaveLength(11);
    for (let stops = 0; stops < 40 && (await focused()) !== "web1990"; stops += 1) await browser.press("Tab");
    await browser.press("Enter");
    await expect.poll(focused).toBe("Close");
    expect(await text("#guest .conclusion")).toBe("web1990 runs on h40.");
    await inspect("large");
    await browser.press("Escape");
    await expect.poll(focused).toBe("web1990");
    expect(browser.complaints).toEqual([]);
  }, 120_000);
});
