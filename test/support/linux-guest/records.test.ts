import { expect, it } from "vitest";
import { lostRecords, parseConsole } from "./records.ts";

const [first, second] = ["0123abcd", "4567cdef"] as const;

it("parses acknowledgments, failures and addresses, and ignores a truncated message", () => {
  const text = `[synced 1 ${first}]\r\n[address 192.168.122.7]\r\n[failed 2 ${first}]\r\n[synced 3 01[synced 2 ${second}]\r\n`;
  expect(parseConsole(text)).toEqual({
    synced: [
      { number: 1, boot: first },
      { number: 2, boot: second },
    ],
    failures: [`2 ${first}`],
    addresses: ["192.168.122.7"],
  });
});

it("counts a record as lost if it is missing or another boot wrote its number", () => {
  const synced = [1, 2, 3].map((number) => ({ number, boot: first }));
  const stored = [
    { number: 1, boot: first },
    { number: 2, boot: second },
  ];
  expect(lostRecords(synced, stored).map(({ number }) => number)).toEqual([2, 3]);
  expect(lostRecords(synced.slice(0, 1), stored)).toEqual([]);
});
