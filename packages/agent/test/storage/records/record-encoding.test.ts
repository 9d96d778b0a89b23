import { parseXml } from "@berth/domain-xml";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import type { StateRecord } from "@berth/records/state-record";
import { expect, test } from "vitest";
import { decodeRecord, encodeRecord } from "../../../src/storage/records/record-encoding.ts";

const plain = { guest: "db", uuid: "u", epoch: 1, serial: 1, host: "h1", xml: "<domain/>\n", disks: [], firmware: [] };

test("an extension passes through the released schema as a comment", () => {
  const record = { ...plain, extension: { backupFiles: ["/a---b--><!--berth-state 1 "] } };
  const { record: relayed } = noticeSchema.parse({ kind: "state-record", record: encodeRecord(record) }) as {
    record: StateRecord;
  };
  expect(parseXml(relayed.xml).ok).toBe(true);
  expect(decodeRecord(relayed)).toEqual(record);
});

test.each(["", "<!--berth-state 2 {}-->", '<!--berth-state 1 {"bases":3}-->'])(
  "a record that ends in %j stays as it is",
  (end) => {
    const record = { ...plain, xml: plain.xml + end };
    expect(encodeRecord(decodeRecord(record))).toEqual(record);
  },
);

test("sizes survive a relay, but not a newer record into which release 0.5.0 has copied them", () => {
  const sizes = { "/vm/db": { format: "raw", virtualBytes: 9, fileBytes: 9 } } as const;
  const record = { ...plain, extension: { sizes, unchecked: ["tpm"] } };
  expect(decodeRecord(encodeRecord(record))).toEqual(record);
  for (const version of [{ epoch: 2 }, { serial: 2 }, { host: "h2" }])
    expect(decodeRecord<StateRecord>({ ...encodeRecord(record), ...version }).extension).toEqual({
      unchecked: ["tpm"],
    });
});
