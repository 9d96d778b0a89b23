import { readFileSync, writeFileSync } from "node:fs";
import type { Hypervisor, LifecycleEvent } from "@berth/drivers/hypervisor";
import { AgentError } from "@berth/runtime/agent-error";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { HostHypervisors } from "../../src/guests/host-hypervisors.ts";
import { knownTypesPath, repairKnownTypes } from "../../src/guests/known-types.ts";
import { hostContext } from "../core/host-context.ts";

let stateDir = "";
beforeEach(() => {
  stateDir = testDirectory();
});

const open = (differences = {}) =>
  new HostHypervisors({ ...hostContext(), config: { ...defaultConfig, stateDir, ...differences } });

test("a hypervisor that was used once is polled from the start of every later agent run", () => {
  const first = open();
  expect(first.uris).toEqual(["qemu:///system"]);
  first.use(["kvm", "xen"]);
  expect(readFileSync(knownTypesPath(stateDir), "utf8")).toBe("kvm\nxen\n");
  expect(open().uris).toEqual(["qemu:///system", "xen:///system"]);
});

test.each([
  ["kvm\nxe", ["qemu:///system", "xen:///system"], "kvm\nxen\n", /truncated after "xe".* kvm, xen$/],
  ["k", ["qemu:///system"], "kvm\n", /truncated after "k"/],
  ["", ["qemu:///system"], "", /is empty/],
  ["kvm\r\nxen", ["qemu:///system", "xen:///system"], "kvm\r\nxen", undefined],
])("recovers the hypervisor types from the truncated list %j", (text, uris, repaired, expectedMessage) => {
  writeFileSync(knownTypesPath(stateDir), text);
  expect(open().uris).toEqual(uris);
  const message = repairKnownTypes(stateDir);
  if (expectedMessage === undefined) expect(message).toBeUndefined();
  else expect(message).toMatch(expectedMessage);
  expect(open().uris).toEqual(uris);
  expect(readFileSync(knownTypesPath(stateDir), "utf8")).toBe(repaired);
});

test("rejects a hypervisor list with an unknown type, whose guests would otherwise count as off", () => {
  writeFileSync(knownTypesPath(stateDir), "kvm\nqemu\n");
  expect(() => open()).toThrow("unknown guest type");
});

test("lists the hypervisors that the dead-man does not watch", () => {
  const both = open();
  both.use(["kvm", "xen"]);
  expect(both.unwatched).toEqual(["xen:///system"]);
  expect(open({ embedded: true }).unwatched).toEqual([]);
});

test("retries a failed event subscription on the next use of the connection", async () => {
  let attempts = 0;
  const listeners: ((event: LifecycleEvent) => void)[] = [];
  const hypervisor = {
    alive: true,
    onLifecycle: async (listener: (event: LifecycleEvent) => void) => {
      attempts += 1;
      if (attempts === 1) throw new AgentError("HYPERVISOR_LOST", "the deadline passed");
      listeners.push(listener);
    },
  } as unknown as Hypervisor;
  const received: string[] = [];
  const context = { ...hostContext(), config: { ...defaultConfig, stateDir } };
  context.events.on("domain-event", ({ domain }) => received.push(domain));
  const hypervisors = new HostHypervisors({ ...context, openHypervisor: async () => hypervisor });
  await expect(hypervisors.calm("qemu:///system")).rejects.toThrow("the deadline passed");
  await hypervisors.calm("qemu:///system");
  await hypervisors.calm("qemu:///system");
  for (const listener of listeners) listener({ domain: "web1", uuid: "", change: "started" });
  expect(received).toEqual(["web1"]);
});
