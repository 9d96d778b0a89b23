import { ownVariablesPath } from "@berth/domain-xml";
import { expect, test } from "vitest";
import { withOwnVariables } from "../../src/identity/own-variables.ts";
import type { RecordedFirmware, StoredRecord } from "../../src/state-record.ts";
import { tpm } from "../start/fixtures.ts";
import { storeOf } from "./fixed-ports.ts";
import { guest } from "./identity-host.ts";

const path = "/nvram/db_VARS.fd";
const variables = tpm({ kind: "nvram", path, isDirectory: false });
const xml = `<domain><name>db</name><os><nvram>${path}</nvram></os></domain>`;
const using = (name: string, id: string, firmware: RecordedFirmware = variables) =>
  guest(name, id, {}, { xml, firmware: [tpm({ path: `/tpm/${id}` }), firmware] });
const returning = using("db", "a.0123abcd");
const other = using("crm", "b.1");

test.each([
  [path, "/nvram/db_VARS-x.fd"],
  ["/v1.0/variables", "/v1.0/variables-x"],
])("the variables %s become %s", (before, after) => expect(ownVariablesPath(before, "x")).toBe(after));

test("a returning guest's variables get their own path if a guest of another name has theirs", () => {
  const own = "/nvram/db_VARS-0123abcd.fd";
  const moved = withOwnVariables(storeOf([other]), { ...returning, policy: { stated: "text" } }, "db");
  expect(moved).toMatchObject({
    xml: expect.stringContaining(`>${own}</nvram>`),
    policy: { stated: "text", applied: xml },
    firmware: [{ path: "/tpm/a.0123abcd" }, { path: own }],
  });
  expect(withOwnVariables(storeOf([other]), returning, "db")).not.toHaveProperty("policy");
});

test.each<[string, StoredRecord, StoredRecord]>([
  ["no other guest has them", returning, using("crm", "b.1", { ...variables, path: "/other" })],
  ["only the guest that it displaces has them", returning, using("db", "b.1")],
  ["only its own former name has them", returning, using("old", "a.0123abcd")],
  ["they are on shared storage", using("db", "a.1", { ...variables, shared: true }), other],
  ["the path is that of a TPM", using("db", "a.1", { ...variables, kind: "tpm" }), other],
  ["its definition cannot be parsed", { ...returning, xml: "<" }, other],
])("a returning guest's variables stay if %s", (_, record, held) => {
  expect(withOwnVariables(storeOf([held]), record, "db")).toBe(record);
});
