import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { dirname, join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { ownLoopback } from "../../../../test/support/loopback.ts";
import {
  editObjects,
  envelope,
  missingProperty,
  property,
  type RelayRule,
  replaceProperty,
  type SoapCall,
  startRelay,
  type VsphereRelay,
} from "../../../../test/support/vsphere/relay.ts";
import { type SimulatedVsphere, startVsphere } from "../../../../test/support/vsphere/start.ts";
import { openVsphere } from "../../src/esx/vsphere-hypervisor.ts";
import { type SessionOptions, VsphereSession } from "../../src/esx/vsphere-session.ts";
import { readTarget } from "../../src/esx/vsphere-target.ts";

let vsphere: SimulatedVsphere;
let relay: VsphereRelay;
beforeAll(async () => {
  vsphere = await startVsphere();
  relay = await startRelay(vsphere);
});
beforeEach(() => {
  relay.calls.length = 0;
});
afterEach(() => {
  relay.rule = undefined;
  vi.useRealTimers();
});
afterAll(async () => {
  relay?.stop();
  await vsphere?.stop();
});

const count = (method: string) => relay.calls.filter((call) => call.method === method).length;
const logOut = ({ forward }: SoapCall) =>
  forward(envelope('<Logout xmlns="urn:vim25"><_this type="SessionManager">ha-sessionmgr</_this></Logout>'));
const noObjects = envelope("<RetrievePropertiesExResponse/>");
const viewIsGone = envelope(
  '<Fault><faultstring>The object is deleted.</faultstring><detail><ManagedObjectNotFoundFault xsi:type="ManagedObjectNotFound"/></detail></Fault>',
);

async function open(options?: SessionOptions) {
  const hypervisor = await openVsphere(relay.uri, options);
  onTestFinished(() => hypervisor.close());
  return hypervisor;
}

async function openSession(options?: SessionOptions) {
  const session = await VsphereSession.open(readTarget(relay.uri), options);
  onTestFinished(() => session.close());
  return session;
}

/** A step that runs a vSphere task and can be repeated. */
const resize = {
  kind: "set-memory",
  domain: "ha-host_VM0",
  kib: 65536,
  live: true,
  config: true,
  reason: "test",
  tag: "live",
} as const;

describe("an expired session", () => {
  test("is renewed during a task, and the task is not sent again", async () => {
    const hypervisor = await open();
    relay.rule = async (call) => {
      const response = await call.forward();
      if (call.method === "ReconfigVM_Task") await logOut(call);
      return response;
    };
    await hypervisor.perform(resize);
    expect([count("Login"), count("ReconfigVM_Task")]).toEqual([2, 1]);
  });

  test("is renewed once for all calls that notice it", async () => {
    const hypervisor = await open();
    const before = await hypervisor.observe();
    await relay.calls.slice(-1).map(logOut)[0];
    expect(await Promise.all([hypervisor.observe(), hypervisor.observe()])).toEqual([before, before]);
    expect(count("Login")).toBe(2);
  });

  test("leaves no view behind that another query requested during the login", async () => {
    const session = await openSession();
    const list = () => session.retrieveAll("VirtualMachine", ["name"]);
    const before = await list();
    const retried = Promise.withResolvers<void>();
    const viewRefused = Promise.withResolvers<void>();
    onTestFinished(() => retried.resolve());
    await relay.calls.slice(-1).map(logOut)[0];
    relay.calls.length = 0;
    relay.rule = async (call) => {
      const previous = relay.calls[relay.calls.indexOf(call) - 1];
      // One query learns that its view is gone only while the other logs in, and its request for a new one fails late.
      if (previous === undefined) {
        await vi.waitUntil(() => count("Login") > 0, 20_000);
        return viewIsGone;
      }
      if (call.method === "Login") await viewRefused.promise;
      const response = await call.forward();
      if (previous.method === "Login") {
        viewRefused.resolve();
        await retried.promise;
      }
      return response;
    };
    const queries = [list(), list()];
    await Promise.race(queries);
    retried.resolve();
    for (const found of await Promise.all(queries)) expect(found).toHaveLength(before.length);
    expect(count("Login")).toBe(1);
  });

  test("is never mistaken for an empty inventory", async () => {
    const session = await openSession();
    const before = await session.retrieveAll("VirtualMachine", ["name"]);
    relay.rule = async (call) => {
      relay.rule = undefined;
      await logOut(call);
      return noObjects;
    };
    expect(await session.retrieveAll("VirtualMachine", ["name"])).toHaveLength(before.length);
  });

  test("is not renewed after it was closed", async () => {
    const session = await openSession();
    await session.close();
    await expect(session.retrieveAll("Datacenter", ["name"])).rejects.toMatchObject({ code: "HYPERVISOR_LOST" });
    expect(count("Login")).toBe(1);
  });
});

test("a rejected password is retried only after 30 minutes or a change of the login file, even by another process", async () => {
  const stateDir = mkdtempSync(join(dirname(vsphere.loginFile), "state-"));
  const file = join(stateDir, "login.yaml");
  const uri = relay.uri.replace(vsphere.loginFile, file);
  const refused = (opener = openVsphere) =>
    expect(opener(uri, { stateDir })).rejects.toMatchObject({
      message: expect.stringContaining("InvalidLogin"),
      remedy: expect.stringContaining(file),
    });
  writeFileSync(file, "user: berth\npassword: outdated\n", { mode: 0o600 });
  await Promise.all([refused(), refused(), refused()]);
  vi.resetModules();
  await refused((await import("../../src/esx/vsphere-hypervisor.ts")).openVsphere);
  expect(count("Login")).toBe(1);
  vi.setSystemTime(Date.now() + 31 * 60_000);
  await Promise.all([refused(), refused()]);
  expect(count("Login")).toBe(2);
  writeFileSync(file, "user: berth\npassword: right\n");
  await (await openVsphere(uri, { stateDir })).close();
});

describe("a task that does not finish", () => {
  const stuck = (state: string) =>
    editObjects('type="Task"', (task) => replaceProperty(task, "info.state", property("info.state", state)));

  test.for([
    ["running", 0],
    ["queued", 1],
  ] as const)("fails at its deadline if it stays %s, with %d cancellations", async ([state, cancellations]) => {
    const hypervisor = await open({ deadlines: { taskMs: 50 } });
    relay.rule = stuck(state);
    await expect(hypervisor.perform(resize)).rejects.toThrow("has not finished after");
    expect(count("CancelTask")).toBe(cancellations);
  });

  test("is not awaited after an abort", async () => {
    const hypervisor = await open();
    relay.rule = stuck("running");
    await expect(hypervisor.perform(resize, AbortSignal.abort())).rejects.toMatchObject({ code: "ABORTED" });
  });

  test("reports the vSphere question that blocks it, and leaves the question unanswered", async () => {
    const hypervisor = await open();
    const question = property("runtime.question", "<text>Moved or copied?</text>");
    const asking = editObjects('<obj type="VirtualMachine"', (guest) =>
      replaceProperty(guest, "runtime.question", question),
    );
    relay.rule = (call) =>
      count("ReconfigVM_Task") === 0 ? undefined : (call.body.includes("info.state") ? stuck("running") : asking)(call);
    await expect(hypervisor.perform(resize)).rejects.toThrow("Moved or copied?");
    expect(count("AnswerVM")).toBe(0);
  });

  test("has an unknown result if the server has lost it", async () => {
    const hypervisor = await open();
    relay.rule = ({ body, forward }) => forward(body.replace(/(type=.Task.>)[^<]*/, "$1forgotten"));
    const error = { code: "OPERATION_FAILED", message: expect.stringContaining("result is unknown") };
    await expect(hypervisor.perform(resize)).rejects.toMatchObject(error);
  });
});

describe("a query", () => {
  const page = (content: string) => envelope(`<Response><returnval>${content}</returnval></Response>`);
  const paged =
    (last: string): RelayRule =>
    ({ method }) =>
      ({
        RetrievePropertiesEx: page('<token>1</token><objects><obj type="VirtualMachine">1</obj></objects>'),
        ContinueRetrievePropertiesEx: last,
      })[method];

  test("returns all its pages or fails", async () => {
    const session = await openSession();
    relay.rule = paged(page('<objects><obj type="VirtualMachine">2</obj></objects>'));
    expect((await session.retrieveAll("VirtualMachine", [])).map(({ object }) => object.id)).toEqual(["1", "2"]);
    relay.rule = paged(noObjects);
    await expect(session.retrieveAll("VirtualMachine", [])).rejects.toThrow("did not finish listing");
  });

  test("with endless pages fails at its deadline", async () => {
    const session = await openSession({ deadlines: { queryMs: 50 } });
    relay.rule = paged(page("<token>1</token>"));
    await expect(session.retrieveAll("VirtualMachine", [])).rejects.toThrow("did not finish listing");
  });

  test.for(["name", "networkInfo.vswitch"])(
    "fails if %s cannot be read, instead of leaving objects out",
    async (path) => {
      const hypervisor = await open();
      await hypervisor.observe();
      const fault = missingProperty(path, "SystemError");
      relay.rule = editObjects(`<name>${path}</name>`, (object) => replaceProperty(object, path, fault));
      await expect(hypervisor.observe()).rejects.toThrow("SystemError");
    },
  );

  test("fails at its deadline if the server never completes the TLS handshake", async () => {
    const host = ownLoopback();
    const silent = createServer((socket) => socket.resume()).listen(0, host);
    onTestFinished(() => void silent.close());
    await once(silent, "listening");
    const uri = `esx://${host}:${(silent.address() as AddressInfo).port}/?login=${vsphere.loginFile}`;
    await expect(openVsphere(uri, { deadlines: { requestMs: 50 } })).rejects.toThrow(/no answer|timed out/);
  });
});
