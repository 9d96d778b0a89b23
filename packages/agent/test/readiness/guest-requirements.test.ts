import { libvirtHostFit } from "@berth/drivers/libvirt/libvirt-host-fit";
import type { GuestPromise } from "@berth/model";
import { expect, it } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { guestRequirements, type StartBasis } from "../../src/readiness/guest-requirements.ts";
import { disk, record } from "../storage/records/records.ts";

const xml = (image: string, iso?: string) =>
  `<domain><devices><disk type='file'><source file='${image}'/><target dev='vda'/></disk>` +
  `${iso ? `<disk type='file' device='cdrom'><source file='${iso}'/></disk>` : ""}</devices></domain>`;
const stating = (text: string) =>
  guestPromise("db1", { resources: { spec: { xml: text } } as GuestPromise["resources"] });
const snapshotted = record({
  xml: xml("/top", "/a.iso"),
  disks: [disk("/top", { backing: ["/old"] })],
  policy: { stated: xml("/old", "/a.iso") },
});

function paths(promise: GuestPromise, change: Partial<StartBasis> = {}): string[] {
  const basis = { promise, record: undefined, ownXml: undefined, isWaived: false, mayHaveRun: false };
  return guestRequirements({ ...basis, volumePath: undefined, ...change }, libvirtHostFit("")).flatMap((each) =>
    each.kind === "path" ? `${each.path}${each.unless ? ` unless ${each.unless}` : ""}` : [],
  );
}

it("uses the record while the policy is unchanged, and the policy before the first start", () => {
  const promise = stating(xml("/old", "/a.iso"));
  expect(paths(promise)).toEqual(["/old", "/a.iso"]);
  expect(paths(promise, { record: snapshotted })).toEqual(["/top", "/a.iso", "/old"]);
});

it("does not require a medium that the policy or a local operator has since removed", () => {
  expect(paths(stating(xml("/old")), { record: snapshotted })).toEqual([]);
  expect(paths(guestPromise("db1"), { record: snapshotted, ownXml: xml("/top") })).toEqual(["/top", "/old"]);
});

it("lets a guest with disposable data start from either the recorded disk or the policy's", () => {
  expect(paths(stating(xml("/old")), { record: snapshotted, isWaived: true })).toEqual(["/old unless /top"]);
});

it("requires the base image of a disk that Berth would create, and the disk itself once the guest has run", () => {
  const promise = guestPromise("db1", { resources: { baseline: "/base" } });
  const volumePath = "/db1.qcow2";
  expect(paths(promise, { volumePath })).toEqual(["/base unless /db1.qcow2"]);
  expect(paths(promise, { volumePath, mayHaveRun: true })).toEqual([
    "/db1.qcow2 unless /var/lib/libvirt/images/db1.qcow2",
  ]);
  expect(paths(promise, { volumePath, mayHaveRun: true, isWaived: true })).toEqual(["/base unless /db1.qcow2"]);
});

it("requires the seed tool before a guest with a login is first built", () => {
  const promise = guestPromise("db1", { resources: { baseline: "/base" }, login: { user: "ann", keys: [] } });
  const basis = { promise, record: undefined, ownXml: undefined, isWaived: false, mayHaveRun: false };
  expect(guestRequirements({ ...basis, volumePath: "/a" }, libvirtHostFit(""))).toContainEqual({ kind: "seed-tool" });
});
