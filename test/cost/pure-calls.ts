/**
 * Prints the function calls that each further guest adds to an evaluation and to the status page, as JSON. This is a
 * process of its own, because the counter must precede the code and Vitest adds calls to what it loads.
 */
import { CallCounter, totalOf } from "../bench/call-counter.ts";

const counter = new CallCounter();
const { evaluate } = await import("../../packages/policy/test/evaluation-support.ts");
const { importedPolicy } = await import("@berth/agent/converge/imported-policy");
const { sendPage } = await import("../../packages/agent/src/api/page/serve-page.ts");
const { fakeAgent } = await import("../support/fake-agent.ts");
const { buildSnapshot } = await import("../support/snapshot-builder.ts");

const namesOf = (guests: number) => Array.from({ length: guests }, (_, index) => `web${1_000 + index}`);

/** @param prepare returns the work for this many guests */
async function perGuest(prepare: (guests: number) => () => unknown): Promise<number> {
  const callsWith = async (guests: number) => {
    const work = prepare(guests);
    counter.take();
    await work();
    return totalOf(counter.take());
  };
  // The first run also fills the caches that do not depend on the guests.
  await callsWith(200);
  return Math.round(((await callsWith(400)) - (await callsWith(200))) / 200);
}

const evaluation = await perGuest((guests) => {
  const existing = namesOf(guests).map(
    (name) => ({ name, type: "kvm", state: "create", xml: `<domain><name>${name}</name></domain>` }) as const,
  );
  const text = importedPolicy({ existing, environmentHost: "any" });
  return () => {
    if (evaluate(text).promises.length !== guests) throw new Error("the policy does not promise every guest");
  };
});

const page = await perGuest((guests) => {
  const hosts = Array.from({ length: 20 }, (_, index) => `h${index + 1}`);
  const owners = namesOf(guests).map((name, index) => [name, hosts[index % hosts.length] ?? null] as const);
  const snapshot = buildSnapshot({ hosts, guests: Object.fromEntries(owners) });
  const agent = fakeAgent(() => ({ ...snapshot }));
  const response = { writeHead() {}, end() {} };
  return () => sendPage("", new URLSearchParams(), response as never, agent);
});

process.stdout.write(JSON.stringify({ evaluation, page }));
