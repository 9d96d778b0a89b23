import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadPolicy } from "@berth/host-policy/policy-load";
import { type PolicyContent, packPolicy } from "@berth/host-policy/rollout/policy-bundle";
import { withUnpacked } from "@berth/host-policy/rollout/unpacked-check";
import { annotationsOf } from "@berth/policy";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import fc from "fast-check";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { applyEdit, type GuestEdit } from "../../src/jobs/policy-edits/guest-edit.ts";
import { PolicyDraft } from "../../src/jobs/policy-edits/policy-draft.ts";
import type { Settings } from "../../src/jobs/policy-edits/settings-edit.ts";

const nic = (last: string) =>
  `<interface type='bridge'><mac address='52:54:00:00:00:${last}'/><source bridge='br0'/></interface>`;
const xml = `<domain type='kvm'><name>db</name><memory>1024</memory><os><type>hvm</type></os><devices>${nic("0a")}${nic("0b")}</devices></domain>`;
const policy = `bundle agent main {
  vars: "names" slist => { "ci" };
  guest_environments:
    "app" environment_host => "any", environment_type => "kvm", environment_resources => app,
      meta => { "old", "apart=first", "berth_backup=off", "berth_backup=scan", "libvirt_device=${nic("01")}" };
    "db" environment_host => "any", environment_type => "kvm", environment_resources => db;
    "web-1" environment_host => "any", environment_type => "kvm", handle => "db";
    "$(names)" environment_host => "any", environment_type => "kvm";
}
body environment_resources app { env_disk => "1024"; }
body environment_resources db { env_spec => "${xml}"; }`;

type Change = readonly [guest: string, edit: Settings | GuestEdit];

/** Applies the edits in turn, and returns the evaluated promises by name. */
async function after(...edits: Change[]) {
  const directory = testDirectory();
  const [config, entry] = [{ ...defaultConfig, stateDir: directory }, join(directory, "promises.cf")];
  writeFileSync(entry, policy);
  const draftOf = (content: PolicyContent) =>
    withUnpacked(content, config, async (policyPath) => {
      return new PolicyDraft(content, await loadPolicy({ files: [], config: { ...config, policyPath } }));
    });
  let draft = await draftOf(packPolicy(entry, []));
  for (const [guest, given] of edits) {
    const edit = "kind" in given ? given : ({ kind: "settings", settings: given } as const);
    draft = await draftOf((await applyEdit(guest, edit, draft, config)).content);
  }
  expect(draft.load?.diagnostics.filter(({ severity }) => severity === "error")).toEqual([]);
  return Object.fromEntries(draft.guests.map((promise) => [promise.name, promise]));
}

test("a note with any characters comes back as it was, and changes nothing else", async () => {
  const part = fc.oneof(
    fc.constantFrom(
      "$(sys.host)",
      "$\u007bx}",
      "@(names)",
      '"',
      "\\",
      "%24",
      "%",
      "\n",
      " ",
      "; }",
      "#",
      "\u202e",
      "\0",
    ),
    fc.string({ unit: "binary", maxLength: 4 }),
  );
  const notes = fc.array(part, { minLength: 1, maxLength: 6 }).map((parts) => parts.join(""));
  const property = fc.asyncProperty(notes, async (note) => {
    const promises = await after(["db", { note }]);
    expect(annotationsOf(promises.db?.meta ?? [])).toEqual({ labels: [], note: note || undefined, isProtected: false });
    expect(Object.keys(promises)).toEqual(["app", "db", "web-1", "ci"]);
  });
  await fc.assert(property, { seed: 1, numRuns: 20 });
});

test("labels are added and removed, a list replaces its tags, and other tags stay", async () => {
  const settings = { labels: ["büro", "new"], remove_labels: ["old"], priority: 80, apart: ["x"], prefer: ["ssd|h1"] };
  const { app } = await after(["app", { ...settings, backup_every: "4h" }]);
  expect(annotationsOf(app?.meta ?? []).labels).toEqual(["büro", "new"]);
  expect(app?.placement).toEqual({ priority: 80, apart: ["x"], prefer: ["ssd|h1"] });
  expect(app?.meta.filter((tag) => tag.startsWith("berth_"))).toEqual(["berth_backup_every=4h", "berth_backup=scan"]);
  expect(app?.devices).toHaveLength(1);
});

test("a guest that names a group joins it, and one that is to start first gets a handle that is free", async () => {
  const { app, db, "web-1": web } = await after(["app", { after: ["db", "web-1"], apart: ["db"], with: ["web-1"] }]);
  expect([app?.dependsOn, db?.handle, web?.handle]).toEqual([["db_2", "db"], "db_2", "db"]);
  expect([db?.placement, web?.placement]).toEqual([{ apart: ["db"] }, { with: ["web-1"] }]);
  const cleared = await after(["app", { after: ["db"] }], ["app", { after: [], apart: [] }]);
  expect([cleared.app?.dependsOn, cleared.app?.placement]).toEqual([[], undefined]);
});

test("links change in a definition and in a tag, all or one", async () => {
  const { app, db } = await after(
    ["app", { links: [{ up: false }], priority: 1 }],
    ["db", { links: [{ up: false }, { mac: "52:54:00:00:00:0B", up: true }], note: "x" }],
  );
  expect(app?.devices?.join()).toContain("<link state='down'/>");
  expect(db?.resources.spec?.xml.match(/(?<=link state=.)\w+/g)).toEqual(["down", "up"]);
});

test("a protected guest is not deleted", async () => {
  const protect = ["db", { protect: true }] as const;
  const retire = ["db", { kind: "retire", mayBeUnpromised: false }] as const;
  await expect(after(protect, retire)).rejects.toThrow("db is protected");
  expect((await after(protect, ["db", { protect: false }], retire)).db?.state).toBe("delete");
});

test.each<[string, ...Change[]]>([
  ["would then wait for itself", ["app", { after: ["app"] }]],
  ["would then wait for itself", ["app", { after: ["db"] }], ["db", { after: ["app"] }]],
  ['has no guest "mail"', ["app", { after: ["mail"] }]],
  ["its name comes from a variable", ["app", { apart: ["ci"] }]],
  ["does not state an interface", ["web-1", { links: [{ up: true }] }]],
  ["does not state the interface 52:54:00:00:00:99", ["db", { links: [{ mac: "52:54:00:00:00:99", up: true }] }]],
])("an edit is refused with: %s", (message, ...edits) => expect(after(...edits)).rejects.toThrow(message));

test("a guest's new groups do not end the rule of another guest that names it", async () => {
  const rules: Change[] = [
    ["app", { apart: ["db"] }],
    ["db", { apart: ["web-1"] }],
  ];
  expect((await after(...rules)).db?.meta.toSorted()).toEqual(["apart=db", "apart=web-1"]);
  expect((await after(...rules, ["db", { apart: [] }])).db?.meta).toEqual([]);
});
