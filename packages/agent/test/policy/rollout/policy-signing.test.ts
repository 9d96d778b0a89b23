import { expect, test } from "vitest";
import { PolicySigning } from "../../../src/operations/policy-signing.ts";

const members = [
  { hostId: "host", hypervisor: true, role: "voter" },
  { hostId: "witness", hypervisor: false, role: "voter" },
  { hostId: "observer", hypervisor: true, role: "observer" },
];

test.each([
  ["host", false, /does not sign for other hosts/],
  ["witness", true, /no host signs for a witness or an observer/],
  ["observer", true, /no host signs for a witness or an observer/],
  ["stranger", true, /no host signs/],
])("a signer refuses the %s when sign_for_members is %s", async (from, signForMembers, reason) => {
  const handlers = { signPolicy: async (_from: string, _request: object) => {} };
  const rpc = { register: (added: object) => Object.assign(handlers, added) };
  new PolicySigning(
    { agent: { signForMembers }, home: {}, rpc } as never,
    { snapshot: () => ({ members: { members } }) } as never,
  );
  await expect(handlers.signPolicy(from, {})).rejects.toThrow(reason);
});
