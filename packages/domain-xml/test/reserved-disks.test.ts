import { expect, it } from "vitest";
import { guestDisks, parseXml, withStopOnError } from "../src/index.ts";

it("block devices stop on an error only where the fleet uses SCSI reservations", () => {
  const parse = parseXml(
    "<domain type='kvm'><devices><disk type='block'><source dev='/dev/vg/a'/></disk></devices></domain>",
  );
  const stops = (isReserved: boolean) =>
    parse.ok && guestDisks(withStopOnError(parse.root, isReserved))[0]?.stopsOnError;
  expect([stops(true), stops(false)]).toEqual([true, undefined]);
});
