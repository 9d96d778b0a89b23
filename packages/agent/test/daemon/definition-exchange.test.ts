import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClaimValue, GuestView, HostView } from "@berth/claims";
import type { Hypervisor, XmlAnswers } from "@berth/drivers/hypervisor";
import type { GuestPromise } from "@berth/model";
import type { AgentNotice } from "@berth/p2p/agent-notice";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { DefinitionExchange } from "../../src/definitions/definition-exchange.ts";
import { DefinitionStore } from "../../src/definitions/definition-store.ts";
import { guestPromise } from "../guest-promise.ts";
import { deliver, hostContext, peer } from "./host-context.ts";

let stateDir = "";
beforeEach(() => {
  stateDir = mkdtempSync(join(tmpdir(), "berth-exchange-"));
});
afterEach(() => rmSync(stateDir, { recursive: true }));

const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";
const notice = (guest: string, epoch: number, memory: number): AgentNotice => ({
  ...{ kind: "definition", guest, uuid, epoch },
  xml: `<domain><name>${guest}</name><uuid>${uuid}</uuid><memory>${memory}</memory></domain>`,
});

/** One host's exchange, which owns nothing; claims and policy come when the test says so. */
function exchange({ guests = [], hypervisor }: { guests?: readonly GuestView[]; hypervisor?: Hypervisor } = {}) {
  const store = new DefinitionStore({ stateDir });
  const claims = new Map<string, ClaimValue>();
  const promises = new Map<string, GuestPromise>();
  const context = hostContext();
  context.policy.promises = promises;
  context.peers.push(peer("h1"), peer("h3"));
  const parts = new DefinitionExchange({
    ...context,
    definitionStore: store,
    ownership: {
      view: () => ({ guests }) as HostView,
      guest: (guest) => ({ guest, phase: "idle", owned: false, reason: "", ...claimOf(claims.get(guest)) }),
    },
    hypervisors: { of: async () => hypervisor ?? expect.fail("nothing is started here") },
  });
  return { parts, store, claims, sent: context.sent, promise: (name: string) => promises.set(name, standing(name)) };
}

const claimOf = (claim: ClaimValue | undefined) => (claim === undefined ? {} : { claim });
const standing = (name: string) => guestPromise(name, { state: "running" });
const memoryOf = (store: DefinitionStore) => /<memory>(\d+)/.exec(store.get("db1")?.xml ?? "")?.[1];

describe("definitions that other hosts tell", () => {
  test("are not kept for guests that policy does not promise here, however many names a member makes up", async () => {
    const { parts, store, promise } = exchange();
    promise("db1");
    for (let made = 0; made < 50; made += 1) deliver(parts, "h1", notice(`made-up-${made}`, 1, 1));
    deliver(parts, "h1", notice("db1", 1, 1));
    await store.settled();
    expect(new DefinitionStore({ stateDir }).get("made-up-7")).toBeUndefined();
    expect(memoryOf(new DefinitionStore({ stateDir }))).toBe("1");
  });

  test("are asked for once policy is in, of peers that came up before it", () => {
    const { parts, sent, promise } = exchange();
    parts.onPeerUp("h1");
    expect(sent).toEqual([]);
    promise("db1");
    parts.askAll();
    const want = { kind: "definition-want", guests: ["db1"] };
    expect(sent).toEqual([
      { to: "h1", notice: want },
      { to: "h3", notice: want },
    ]);
  });

  test("are asked for again while they are missing, or older than the claim, of the owner where it is heard", async () => {
    const { parts, store, claims, sent, promise } = exchange();
    for (const name of ["db1", "db2", "db3"]) promise(name);
    const kept = { uuid, xml: "<memory>1", applied: true };
    await store.offer({ ...kept, guest: "db1", epoch: 4 }, true);
    await store.offer({ ...kept, guest: "db2", epoch: 4 }, true);
    claims.set("db1", { owner: "h1", inc: 1, epoch: 4, runId: "r" });
    claims.set("db2", { owner: "h3", inc: 1, epoch: 5, runId: "r" });
    claims.set("db3", { owner: "h3", inc: 1, epoch: 1, runId: "r" });
    parts.askMissing();
    expect(sent).toEqual([{ to: "h3", notice: { kind: "definition-want", guests: ["db2", "db3"] } }]);
  });

  test("count as their owner's once its claim is heard of, although it was not when they came", async () => {
    const { parts, store, claims, promise } = exchange();
    promise("db1");
    await store.offer({ guest: "db1", uuid, epoch: 4, xml: "<memory>1", applied: true }, true);
    deliver(parts, "h1", notice("db1", 4, 2));
    deliver(parts, "h3", notice("db1", 4, 3));
    await store.settled();
    expect(memoryOf(store)).toBe("1");
    claims.set("db1", { owner: "h1", inc: 1, epoch: 4, runId: "r" });
    parts.capture();
    await store.settled();
    expect(memoryOf(store)).toBe("2");
    expect(store.get("db1")?.applied).toBe(false);
  });
});

describe("definitions of guests that are owned here", () => {
  const owned = {
    guest: "db1",
    phase: "running",
    owned: true,
    reason: "",
    claim: { owner: "h2", inc: 1, epoch: 3, runId: "r" },
  };
  const xml = `<domain><name>db1</name><uuid>${uuid}</uuid><devices><graphics type='vnc'/></devices></domain>`;

  /** What is told when the hypervisor answers like that. */
  async function toldOf(answers: XmlAnswers) {
    const hypervisor = { domainXml: async () => answers } as unknown as Hypervisor;
    const { parts, store, sent, promise } = exchange({
      guests: [owned as GuestView],
      hypervisor,
    });
    promise("db1");
    parts.capture();
    await new Promise(setImmediate);
    await store.settled();
    await new Promise(setImmediate);
    return { told: sent.map(({ notice: what }) => what.kind), kept: store.get("db1")?.xml };
  }

  test("are kept and told to all members", async () => {
    const answers = { texts: new Map([["db1", xml]]), refused: new Map() };
    expect(await toldOf(answers)).toEqual({ told: ["definition"], kept: xml });
  });

  test("are not while their passwords cannot be read: the host that takes the guest over would start it without them", async () => {
    const answers = { texts: new Map([["db1", xml]]), refused: new Map(), redacted: new Set(["db1"]) };
    expect(await toldOf(answers)).toEqual({ told: [], kept: undefined });
  });
});

describe("before a start", () => {
  const defined = `<domain><name>db1</name><uuid>${uuid}</uuid></domain>`;

  /** The steps with which a definition that is kept comes to a hypervisor that has these. */
  async function stepsOf(applied: boolean, here: ReadonlyMap<string, string>) {
    const steps: string[] = [];
    const hypervisor = {
      domainXml: async () => ({ texts: here, refused: new Map() }),
      perform: async ({ kind, xml }: { kind: string; xml: string }) => void steps.push(`${kind} ${xml}`),
    } as unknown as Hypervisor;
    const { parts, store, promise } = exchange({ hypervisor });
    promise("db1");
    await store.offer({ guest: "db1", uuid, epoch: 4, xml: defined, applied }, true);
    await parts.apply("db1");
    return { steps, applied: store.get("db1")?.applied };
  }

  test("a definition that travelled here is defined", async () => {
    expect(await stepsOf(false, new Map())).toEqual({ steps: [`define-domain ${defined}`], applied: true });
  });

  test("what the hypervisor has stays as it is", async () => {
    expect(await stepsOf(true, new Map([["db1", "<domain/>"]]))).toEqual({ steps: [], applied: true });
  });

  test("what an operator has taken from the hypervisor is defined again", async () => {
    expect(await stepsOf(true, new Map())).toEqual({ steps: [`define-domain ${defined}`], applied: true });
  });
});
