/** A new policy passes on only what has changed. These tests show what must not go stale because of that. */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { PromisedGuest } from "@berth/claims";
import { loadPolicy } from "@berth/host-policy/policy-load";
import { promisedDefinition } from "@berth/host-policy/promised-definition";
import { follow } from "@berth/host-policy/rollout/followed-policy";
import type { GuestPromise } from "@berth/model";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { importedPolicy } from "../../src/converge/imported-policy.ts";
import { PolicyService } from "../../src/converge/policy-service.ts";
import { HostHypervisors } from "../../src/guests/host-hypervisors.ts";
import { hostContext } from "../core/host-context.ts";

/** A policy service whose policies each come in a directory of their own, as pushed ones do. */
class Host {
  readonly directory = testDirectory();
  readonly config = { ...defaultConfig, stateDir: this.directory, policyPath: join(this.directory, "none.cf") };
  readonly context = { ...hostContext(), config: this.config };
  readonly changes: unknown[] = [];
  readonly logged: string[] = [];
  readonly records = new Map<string, { xml: string }>();
  readonly service: PolicyService;
  submitted: readonly PromisedGuest[] = [];
  #pushes = 0;

  constructor() {
    mkdirSync(join(this.directory, "pushed-policy"));
    this.context.events.on("policy-changed", (changed) => this.changes.push(changed));
    const recordOf = (guest: string) =>
      this.records.has(guest) ? ({ disks: [], ...this.records.get(guest) } as never) : undefined;
    this.service = new PolicyService({
      ...this.context,
      agent: defaultAgentConfig(this.directory),
      eventLog: { write: ({ code }) => this.logged.push(code) },
      protocol: {
        handle: (event) => {
          if (event.kind === "policy") this.submitted = event.guests;
        },
      },
      hypervisors: new HostHypervisors(this.context),
      managed: { prepare: async () => {} },
      records: { get: recordOf, guests: [] },
      startCheck: { recordToClaim: recordOf, identified: (promise) => promise },
    });
    onTestFinished(() => this.service.stop());
  }

  disk(name: string): string {
    return join(this.directory, `${name}.img`);
  }

  /** Writes an import of these guests, and returns its path. */
  write(names: readonly string[], xmlOf = (name: string) => this.xmlOf(name)): string {
    const existing = names.map((name) => ({ name, type: "test", state: "create" as const, xml: xmlOf(name) }));
    const directory = join(this.directory, `push-${++this.#pushes}`);
    mkdirSync(directory);
    writeFileSync(join(directory, "site.cf"), importedPolicy({ existing, environmentHost: "any" }));
    return join(directory, "site.cf");
  }

  xmlOf(name: string, memory = 65536): string {
    const disk = `<disk type='file' device='disk'><source file='${this.disk(name)}'/><target dev='vda'/></disk>`;
    return `<domain type='test'>\n<name>${name}</name>\n<memory>${memory}</memory>\n<devices>${disk}</devices>\n</domain>`;
  }

  async follow(path: string): Promise<void> {
    await this.service.preview(path);
    follow(this.directory, { number: this.#pushes, digest: "none", path });
    await this.service.reload();
  }

  promise(name: string): GuestPromise {
    return this.context.policy.promises.get(name) as GuestPromise;
  }

  claimedDisks(name: string): readonly string[] | undefined {
    return this.submitted.find(({ guest }) => guest === name)?.disks;
  }

  get sharedDisks() {
    return this.context.policy.inForce.diagnostics.filter(({ code }) => code === "GUEST_DISK_TWICE");
  }
}

test("an import that renames the bundle and shifts every line passes on only the new and the changed guest", async () => {
  const host = new Host();
  await host.follow(host.write(["a", "b"]));
  const [a, b] = [host.promise("a"), host.promise("b")];
  const path = host.write(["new", "a", "b"], (name) => host.xmlOf(name, name === "b" ? 131072 : 65536));
  await host.follow(path);
  expect(host.promise("a").bundle).not.toBe(a.bundle);
  expect(host.changes.at(-1)).toEqual(["new", "b"]);
  expect(promisedDefinition(host.promise("a"))).toBe(promisedDefinition(a));
  expect(promisedDefinition(host.promise("b"))).toMatchObject({ memoryKib: 131072 });
  expect(promisedDefinition(b)).toMatchObject({ memoryKib: 65536 });
  const afresh = await loadPolicy({ files: [path], config: host.config });
  expect(host.context.policy.inForce.promises).toEqual(afresh.promises);
});

test("a policy that is only previewed leaves the positions of the one in force", async () => {
  const host = new Host();
  await host.follow(host.write(["a"]));
  const before = structuredClone(host.promise("a"));
  const path = host.write(["new", "a"]);
  const { promises } = await host.service.preview(path);
  expect(promises.map(({ position }) => position.file)).toEqual([path, path]);
  expect(host.promise("a")).toEqual(before);
});

test("a finding about unchanged guests moves with their promises, and is logged once", async () => {
  const host = new Host();
  const xmlOf = (name: string) => host.xmlOf(name).replace(host.disk("b"), host.disk("a"));
  await host.follow(host.write(["a", "b"], xmlOf));
  const [before] = host.sharedDisks;
  const path = host.write(["new", "a", "b"], xmlOf);
  await host.follow(path);
  expect(host.sharedDisks).toMatchObject([{ position: host.promise("b").resources.spec?.position }]);
  expect(host.sharedDisks[0]?.position.file).toBe(path);
  expect(host.sharedDisks[0]?.position.line).toBeGreaterThan(before?.position.line ?? Number.NaN);
  expect(host.logged.filter((code) => code === "POLICY_FINDING")).toHaveLength(1);
});

test("a change of another guest reveals that the paths of two unchanged guests now lead to one disk", async () => {
  const host = new Host();
  for (const name of ["a", "b"]) writeFileSync(host.disk(name), "");
  await host.follow(host.write(["a", "b"]));
  expect(host.sharedDisks).toEqual([]);
  expect(host.claimedDisks("b")).not.toEqual(host.claimedDisks("a"));
  rmSync(host.disk("b"));
  symlinkSync(host.disk("a"), host.disk("b"));
  await host.follow(host.write(["a", "b", "new"]));
  expect(host.changes.at(-1)).toEqual(["new"]);
  expect(host.sharedDisks).toHaveLength(1);
  expect(host.claimedDisks("b")).toEqual(host.claimedDisks("a"));
});

test("a disk that a start has created is claimed as soon as the guest has a record", async () => {
  const host = new Host();
  await host.follow(host.write(["a"]));
  expect(host.claimedDisks("a")).toBeUndefined();
  writeFileSync(host.disk("a"), "");
  host.records.set("a", { xml: host.xmlOf("a") });
  host.service.submit();
  expect(host.claimedDisks("a")).toHaveLength(1);
});
