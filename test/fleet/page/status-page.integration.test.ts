import { join } from "node:path";
import { startApi } from "@berth/agent/api/start-api";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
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
const three = ["h1", "h2", "h3"];

describe("the status page", () => {
  it("shows a failover live, and afterward lists its events", async () => {
    const fleet = await startLiveFleet(4);
    onTestFinished(() => fleet.down());
    const server = await servePage(() => fleet.socketOf("h1"));
    onTestFinished(() => server.close());
    await browser.go(server.url);
    await expect.poll(() => count(".quay li:not([class])")).toBe(4);
    const victim = await fleet.losePower("h1");
    await expect.poll(() => text(".silent th"), { timeout: 60_000 }).toBe(victim);
    await fleet.allRun();
    // The page is never reloaded, so these updates come from its script.
    await expect.poll(() => text("#map .key"), { timeout: 60_000 }).toMatch(/^4 running$/);
    await expect.poll(() => text("#story"), { timeout: 60_000 }).toMatch(new RegExp(`${victim} became unreachable`));
    const other = three.find((host) => host !== "h1" && host !== victim);
    await expect.poll(() => text("#story"), { timeout: 60_000 }).toMatch(new RegExp(`run?s? on (h1|${other})`));
    expect(browser.complaints).toEqual([]);
  }, 300_000);

  it("shows a duplicate guest on both hosts, with the command that suspends the stray copy", async () => {
    const stray = guestAdvertEntry("h2", "web1", { epoch: 0 });
    await show({ hosts: three, guests: { web1: "h1", web2: "h2" }, gossip: [stray] });
    expect(await text(".verdict h1")).toBe("web1 runs on more than one host: on h1 and h2");
    expect(await count(".quay .twice")).toBe(2);
    expect(await text(".verdict .do")).toMatch(/^on h2\s+virsh suspend web1/);
    expect(await browser.value("document.title")).toBe("✕ web1 runs on more than one host: on h1 and h2, shop");
  });

  it("is complete without JavaScript, including a guest's explanation", async () => {
    await browser.view({ scripts: false });
    const { url } = await show({ hosts: three, guests: { web1: "h1", web2: "h2", db1: null } });
    expect(await text(".verdict h1")).toBe("db1 runs on no host");
    expect(await browser.value("getComputedStyle(document.querySelector('.copy')).display")).toBe("none");
    await browser.go(`${url}?guest=web2`);
    expect(await text(".why.asked .so")).toBe("web2 runs on h2.");
    expect(await browser.value("getComputedStyle(document.querySelector('.why.asked')).display")).toBe("block");
  });

  it("escapes HTML in text from the policy and from hosts", async () => {
    const name = `<img src=x onerror="document.title='taken'">`;
    await show({
      hosts: three,
      guests: { [name]: null },
      change: { degraded: ["<script>document.title='taken'</script>"] },
    });
    expect(await text(".quay .off a")).toContain(name);
    expect(await count("main img, main script")).toBe(0);
    expect(await browser.value("document.title")).not.toBe("taken");
    const fetchPolicy = "fetch(location.href).then((answer) => answer.headers.get('content-security-policy'))";
    expect(await browser.value(fetchPolicy)).toMatch(/^default-src 'none'; style-src 'self'; script-src 'self'; /);
    expect(browser.complaints).toEqual([]);
  });

  it("names the stopped guests among 2,000 on 50 hosts, and finds the others by search", async () => {
    const hosts = Array.from({ length: 50 }, (_, index) => `h${index + 1}`);
    const guests = Object.fromEntries(
      Array.from({ length: 2_000 }, (_, index) => [`web${index + 1}`, hosts[index % 50] ?? null]),
    );
    const page = await show({ hosts, guests });
    expect(await count(".quay li:not([class])")).toBe(2_000);
    expect(await browser.value("document.documentElement.scrollWidth <= innerWidth")).toBe(true);
    await browser.value(
      "(() => { const field = document.querySelector('.harbour input'); field.value = 'web1999'; field.dispatchEvent(new Event('input')); })()",
    );
    expect(await text(".quay .hit")).toBe("web1999");
    page.moment = { hosts, guests: { ...guests, web7: null } };
    await expect.poll(() => text(".nowhere .off a")).toContain("web7");
    expect(browser.complaints).toEqual([]);
  });
});
