import type { GuestPromise } from "@berth/model";
import { describe, expect, test } from "vitest";
import { fakeHost } from "../../../test/support/fake-disk-host.ts";
import { guestPromise } from "../../../test/support/guest-promise.ts";
import { identityFindings } from "../src/identity-findings.ts";

const uuids = ["11111111-2222-4333-8444-555555555555", "11111111-2222-4333-8444-666666666666"] as const;
const host = { ...fakeHost(["/ /nas rw - nfs4 nas:/vm rw"]), fileId: () => undefined };

function guest(name: string, uuid: string, disk: string, more: Partial<GuestPromise> = {}): GuestPromise {
  const xml = `<domain>\n<uuid>${uuid}</uuid>\n<devices><disk><source file='${disk}'/></disk></devices></domain>`;
  const spec = { xml, path: `/etc/${name}.xml`, position: { file: "p.cf", line: 9, column: 1 } };
  return guestPromise(name, { resources: { spec }, ...more });
}

const codes = (...promises: GuestPromise[]) => identityFindings(promises, host).map(({ code }) => code);

describe("a UUID or disk promised to two guests", () => {
  test("is an error that names both positions", () => {
    const findings = identityFindings([guest("a", uuids[0], "/d"), guest("b", uuids[0].toUpperCase(), "/d")], host);
    expect(findings).toMatchObject([
      {
        severity: "error",
        code: "GUEST_UUID_TWICE",
        position: { file: "/etc/b.xml", line: 2 },
        related: [{ position: { file: "/etc/a.xml", line: 2 } }],
      },
      {
        severity: "error",
        code: "GUEST_DISK_TWICE",
        position: { file: "/etc/b.xml", line: 3 },
        related: [{ position: { file: "/etc/a.xml", line: 3 } }],
      },
    ]);
    expect(findings[1]?.message).toContain("/d");
  });

  test("is reported at the two promises if they share one body", () => {
    const at = (line: number) => ({ position: { file: "p.cf", line, column: 3 } });
    const [first, second] = [guest("a", uuids[0], "/d", at(1)), guest("b", uuids[0], "/e", at(2))];
    const shared = { ...second, resources: first.resources };
    const [finding] = identityFindings([first, shared], host);
    expect(finding).toMatchObject({ position: { line: 2 }, related: [{ position: { line: 1 } }] });
  });

  test("is allowed for a local path on different hosts, but not for a path on shared storage", () => {
    const away = { hostHolds: false };
    expect(codes(guest("a", uuids[0], "/d"), guest("b", uuids[1], "/d", away))).toEqual([]);
    expect(codes(guest("a", uuids[0], "/nas/d"), guest("b", uuids[1], "/nas/d", away))).toEqual(["GUEST_DISK_TWICE"]);
  });

  test("is allowed if one guest is promised deleted or, for a disk, down", () => {
    expect(codes(guest("old", uuids[0], "/d", { state: "delete" }), guest("new", uuids[0], "/d"))).toEqual([]);
    expect(codes(guest("day", uuids[0], "/d", { state: "down" }), guest("night", uuids[1], "/d"))).toEqual([]);
  });
});

test("a MAC address of two guests is a warning, whichever hosts they are for", () => {
  const xml =
    "<domain><devices><interface type='bridge'><mac address='52:54:00:00:00:07'/></interface></devices></domain>";
  const resources = { spec: { xml, position: { file: "p.cf", line: 9, column: 1 } } };
  const guests = [
    guestPromise("a", { resources }),
    guestPromise("b", { resources, hostHolds: false, hostClass: "other" }),
  ];
  expect(identityFindings(guests, host)).toMatchObject([
    { severity: "warning", message: expect.stringContaining("52:54:00:00:00:07") },
  ]);
});

describe("a tag berth_id", () => {
  const id = `${uuids[0]}.1`;
  const created = (value: string) => ({ meta: [`berth_created=${value}`] });
  const first = guest("a", uuids[0], "/a", { id, ...created("1.a") });
  const copy = (uuid: string, more: Partial<GuestPromise> = {}) => guest("b", uuid, "/b", { id, ...more });

  test.each<[string, GuestPromise[], string[]]>([
    ["two built guests", [guestPromise("a", { id }), guestPromise("b", { id })], ["error b"]],
    ["a guest that is down", [guestPromise("a", { id, state: "down" }), guestPromise("b", { id })], ["error b"]],
    ["two guests with one UUID", [guestPromise("a", { id }), guestPromise("b", { id: uuids[0] })], ["error b"]],
    ["a copied definition", [first, copy(uuids[0])], ["error b"]],
    ["a copy with another UUID, which comes first", [copy(uuids[1]), first], ["error b"]],
    ["a copy with another UUID and the same creation", [first, copy(uuids[1], created("1.a"))], ["error b"]],
    ["a clone of release 0.5.0", [first, copy(uuids[1], created("1.b"))], ["warning b"]],
    ["a guest whose UUID another one states", [guest("a", uuids[0], "/a"), guestPromise("b", { id })], ["error b"]],
    ["a deleted guest", [guestPromise("a", { id, state: "delete" }), guestPromise("b", { id })], []],
    ["guests with their own", [guestPromise("a", { id }), guestPromise("b", { id: uuids[1] })], []],
  ])("is reported once, at the copy, or not at all for %s", (_, promises, expected) => {
    const findings = identityFindings(promises, host).filter(({ code }) => code === "GUEST_UUID_TWICE");
    expect(findings.map(({ severity, message }) => `${severity} ${message.split(" ")[0]}`)).toEqual(expected);
  });
});
