import { expect, it } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { oneHost } from "../../../../test/support/snapshot-builder.ts";
import { withKnownNames } from "../../src/api/request-names.ts";
import { ApiFixture } from "./api-fixture.ts";

const [stored, typed] = ["l\u00e4den", "la\u0308den"];

function fleetOf(...names: string[]) {
  const { claims } = oneHost();
  return oneHost({
    claims: { ...claims, guests: names.flatMap((guest) => claims.guests.map((view) => ({ ...view, guest }))) },
  });
}

it("resolves guest names in every field that holds one, and leaves other fields unchanged", () => {
  const request = (name: string) => ({
    command: { moves: [{ guest: name }] },
    among: [name],
    subject: `guest/${name}`,
    operator: typed,
  });
  expect(withKnownNames(request(typed), () => fleetOf(stored))).toEqual(request(stored));
  expect(withKnownNames(request(typed), () => fleetOf(stored, typed))).toEqual(request(typed));
});

it("leaves a name unchanged if it matches two guests", () => {
  const request = { guest: "\u212b" };
  expect(withKnownNames(request, () => fleetOf("\u00c5", "A\u030a"))).toEqual(request);
});

it("resolves the guest name of a command, but passes the name from libvirt's hook unchanged", async () => {
  const agent = fakeAgent(() => fleetOf(stored));
  const hookNames: string[] = [];
  const hook: typeof agent.hook = (guest, ...rest) => {
    hookNames.push(guest);
    return agent.hook(guest, ...rest);
  };
  const { client } = await new ApiFixture().serve({ agent: { ...agent, hook } });
  await client.operate({ command: { kind: "retry", guest: typed } });
  await client.hook(typed, "prepare");
  expect([agent.operated, hookNames]).toEqual([[{ kind: "retry", guest: stored }], [typed]]);
});
