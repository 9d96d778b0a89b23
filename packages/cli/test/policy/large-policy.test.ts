import { requireDeliverable } from "@berth/agent/jobs/policy-edits/push-checks";
import type { PolicyContent } from "@berth/host-policy/rollout/policy-bundle";
import { smallBundleCharsMax } from "@berth/p2p/schemas/policy-schema";
import { expect, test } from "vitest";

test("a policy that is too large to reach its signer is refused, and the remedy names that host", () => {
  const push = (chars: number) => () => requireDeliverable({ bundle: "x".repeat(chars) } as PolicyContent, "h2");
  expect(push(smallBundleCharsMax)).not.toThrow();
  expect(push(smallBundleCharsMax + 1)).toThrow(expect.objectContaining({ remedy: "Run the command on h2." }));
});
