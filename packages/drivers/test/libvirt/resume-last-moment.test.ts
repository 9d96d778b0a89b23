import { AgentError } from "@berth/runtime/agent-error";
import type { Connection } from "node-libvirt";
import { expect, test } from "vitest";
import { DomainExecutor } from "../../src/libvirt/domain-executor.ts";
import { DomainStops } from "../../src/libvirt/domain-stops.ts";

test.each(["resume-domain", "wake-domain"] as const)(
  "%s calls mayBegin only after the domain lookup, during which the lease may expire",
  async (kind) => {
    const found = Promise.withResolvers<object>();
    const called: string[] = [];
    const call = (name: string) => async () => void called.push(name);
    const domains = { lookupByName: () => found.promise, resume: call("resume"), wake: call("wake") };
    const executor = new DomainExecutor({
      connection: { domains } as unknown as Connection,
      stops: new DomainStops(),
      uri: "test:///default",
    });
    let leased = true;
    const mayBegin = () => {
      if (!leased) throw new AgentError("ABORTED", "the lease has ended");
    };
    const step = { kind, domain: "web1", tag: "live", reason: "test" } as const;
    const late = executor.perform(step, undefined, mayBegin);
    leased = false;
    found.resolve({ name: "web1", uuid: "u", id: 1 });
    await expect(late).rejects.toThrow("the lease has ended");
    expect(called).toEqual([]);
    leased = true;
    await executor.perform(step, undefined, mayBegin);
    expect(called).toHaveLength(1);
  },
);
