import { expect, test } from "vitest";
import { hosts, Site } from "./site.ts";

const site = new Site({ witness: "h3" });
const guests = [
  { name: "db1", host: "h1", stopsInSeconds: 30 },
  { name: "web1", host: "h2" },
];

test("if the witness powers off first, both hosts still shut their guests down cleanly", {
  timeout: 900_000,
}, async () => {
  await site.open(guests);
  for (const group of [["h3"], ["h1", "h2"]]) {
    for (const host of group) site.run(host, "systemctl poweroff");
    await site.until(`${group} are off`, () => group.every((host) => site.isOff(host)));
  }
  expect(guests.flatMap(({ name }) => site.damage(name))).toEqual([]);
  await site.powerOn(...hosts);
  for (const { name, host } of guests) {
    expect((await site.writes(name)).host).toBe(host);
    expect(site.boots(name)).toHaveLength(2);
    expect(site.events(host).filter(({ code }) => /^GUEST_(SUSPENDED|FROZEN|DESTROYED)$/.test(code))).toEqual([]);
  }
});
