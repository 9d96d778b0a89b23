import { expect, test } from "vitest";
import { metaTags, parseMetaTag } from "../../src/guest-environments/meta-tags.ts";
import { evaluate } from "../evaluation-support.ts";

/** This list is closed, because a site may use any other name without the prefix. */
const released =
  `priority apart with prefer up agent_timeout mode on_isolated on_shutdown keep data cloud_user cloud_key
  cloud_password cloud_user_data cloud_hotplug cloud_default_user cloud_address cloud_gateway cloud_dns
  libvirt_firmware libvirt_device`.split(/\s+/);

test("every tag that release 0.4.0 did not read begins with berth_", () => {
  expect([...metaTags.keys()].filter((tag) => !tag.startsWith("berth_")).sort()).toEqual(released.toSorted());
});

test("only the tags of the table are read", () => {
  expect(parseMetaTag(" mode = gossip ")).toEqual({ tag: "mode", value: "gossip" });
  expect(parseMetaTag("cloud_region=north").tag).toBeUndefined();
});

const key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"A".repeat(43)} ann`;
const login = [`cloud_key=${key}`, "cloud_address=192.0.2.10/24"];

test.each([
  [["apart=web,db"], '(repeat the tag for each value: "apart=web", "apart=db")'],
  [["with=web db"], '"with=web", "with=db"'],
  [["prefer=h1, h2"], '"prefer=h1", "prefer=h2"'],
  [[...login, "cloud_dns=192.0.2.53,192.0.2.54"], '"cloud_dns=192.0.2.53", "cloud_dns=192.0.2.54"'],
  [[`cloud_key=${key},${key}`], "has a second key"],
])("the list in the tags %j causes a warning that says how to write it", (tags, advice) => {
  const { diagnostics } = evaluate(`bundle agent main { guest_environments: "a"
    environment_host => "any", environment_type => "kvm", meta => { ${tags.map((tag) => `"${tag}"`).join(", ")} }; }`);
  expect(diagnostics.filter(({ code }) => code === "GUEST_META_INVALID")).toMatchObject([
    { severity: "warning", message: expect.stringContaining(advice) },
  ]);
});

const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";

function tagged(...tags: readonly string[]) {
  const { promises, diagnostics } = evaluate(`bundle agent main { guest_environments: "a" environment_host => "any",
    environment_type => "kvm", environment_resources => a, meta => { ${tags.map((tag) => `"${tag}"`)} }; }
    body environment_resources a { env_disk => "1024"; }`);
  return { promise: promises[0], problems: diagnostics.filter(({ code }) => code === "GUEST_META_INVALID") };
}

test.each([uuid, `${uuid}.0`, `${uuid}.0123abcd.20270101T020000Z-00000000`])("the id %s is read", (id) => {
  expect(tagged(`berth_id=${id}`, ` berth_id = ${id}`)).toMatchObject({ promise: { id }, problems: [] });
});

test.each([
  [["berth_id=db"], "is not an id"],
  [["berth_id="], "is not an id"],
  [[`berth_id=${uuid.toUpperCase()}`], "is not an id"],
  [[`berth_id=${uuid}./etc`], "is not an id"],
  [[`berth_id=${uuid}.1`, `berth_id=${uuid}.2`], "is given twice"],
])("the tags %j are an error, because the promise would mean another guest", (tags, why) => {
  expect(tagged(...tags).problems).toMatchObject([{ severity: "error", message: expect.stringContaining(why) }]);
});

test("the name of a built disk is read", () => {
  expect(tagged("berth_disk_file=a-1.qcow2")).toMatchObject({ promise: { diskFile: "a-1.qcow2" }, problems: [] });
});

test.each(["../a.qcow2", "a.raw", ""])("the disk file %j keeps the guest from being built", (file) => {
  const { promise } = tagged(`berth_disk_file=${file}`);
  expect(promise).toMatchObject({ buildProblem: expect.stringContaining("berth_disk_file") });
  expect(promise).not.toHaveProperty("diskFile");
});
