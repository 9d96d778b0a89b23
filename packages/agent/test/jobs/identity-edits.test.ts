import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadPolicy } from "@berth/host-policy/policy-load";
import { ownFiles, type PolicyContent, packPolicy } from "@berth/host-policy/rollout/policy-bundle";
import { withUnpacked } from "@berth/host-policy/rollout/unpacked-check";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { renameGuest, withId } from "../../src/jobs/policy-edits/identity-edits.ts";
import { PolicyDraft } from "../../src/jobs/policy-edits/policy-draft.ts";

const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";
const id = `${uuid}.0123abcd`;
const xml = "<domain type='kvm'><name>app</name><memory>1024</memory><os><type>hvm</type></os></domain>";
const built = 'env_disk => "1024";';
const file = '"$(this.promise_dirname)/app.xml"';

/** Renames the guest app of a policy that also has db, and returns the evaluated result. */
async function renamed(resources: string, { promiser = "app", more = "", name = "crm" } = {}) {
  const directory = testDirectory();
  const config = { ...defaultConfig, stateDir: directory };
  const [entry, definition] = [join(directory, "promises.cf"), join(directory, "app.xml")];
  writeFileSync(definition, xml);
  writeFileSync(
    entry,
    `bundle agent main {
      vars: "names" slist => { "app" };
      guest_environments:
        "${promiser}" environment_host => "any", environment_type => "kvm", environment_resources => app${more};
        "db" environment_host => "any", environment_type => "kvm";
    }
    body environment_resources app { ${resources} }`,
  );
  const draftOf = (content: PolicyContent) =>
    withUnpacked(content, config, async (policyPath) => {
      return new PolicyDraft(content, await loadPolicy({ files: [], config: { ...config, policyPath } }));
    });
  const { content, ...edit } = await renameGuest("app", { name, id }, await draftOf(packPolicy(entry, [definition])));
  const { guests } = await draftOf(content);
  return { edit, names: guests.map((each) => each.name), promise: guests[0] };
}

const meta = (...tags: readonly string[]) => ({ more: `, meta => { ${tags.map((tag) => `"${tag}"`)} }` });

test("a built guest is promised as down under its new name, with its id, its disk's file and its own tags", async () => {
  expect(await renamed(built, meta("priority=5", "berth_created=1.0123456789ab"))).toMatchObject({
    edit: { names: ["app", "crm"], adds: true, removes: "app" },
    names: ["crm", "db"],
    promise: { state: "down", meta: ["priority=5", "berth_disk_file=app.qcow2", `berth_id=${id}`] },
  });
});

test.each([
  ["a disk file of its own", "berth_disk_file=first.qcow2", { diskFile: "first.qcow2" }],
  ["the tag that its id extends", `berth_id=${uuid}`, { id: uuid }],
])("a renamed guest keeps %s", async (_, tag, kept) => {
  expect((await renamed(built, meta(tag))).promise).toMatchObject(kept);
});

test("a tag that the guest's id does not extend is replaced", async () => {
  expect((await renamed(built, meta(`berth_id=${uuid}.other`))).promise?.id).toBe(id);
});

test("an inline definition gets the new name", async () => {
  const { promise } = await renamed(`env_spec => "${xml}";`);
  expect([promise?.resources.spec?.xml, promise?.meta]).toEqual([xml.replace("app", "crm"), [`berth_id=${id}`]]);
});

test.each([
  ["its definition is in a separate file", `env_spec => ${file};`, {}],
  ["computed", `env_spec => readfile(${file}, "inf");`, {}],
  ["its name comes from a variable", built, { promiser: "$(names)" }],
])("a rename is refused with the manual procedure, and the reason %s", async (why, resources, options) => {
  await expect(renamed(resources, options)).rejects.toMatchObject({
    code: "REFUSED",
    message: expect.stringContaining(why),
    remedy: expect.stringContaining(`add the tag berth_id=${id}`),
  });
});

test("a rename is refused if the new name is promised, or the guest is not", async () => {
  await expect(renamed(built, { name: "db" })).rejects.toThrow("db is already promised");
  const empty = new PolicyDraft(ownFiles, undefined);
  await expect(renameGuest("app", { name: "crm", id }, empty)).rejects.toMatchObject({ code: "NOT_FOUND" });
});

test("a copy of a promise gets its own id, or none", () => {
  const tags = [` berth_id = ${uuid}`, "priority=5"];
  expect([withId(tags, "new"), withId(tags, undefined)]).toEqual([["priority=5", "berth_id=new"], ["priority=5"]]);
});
