import { expect, it } from "vitest";
import { actionEvent } from "../../src/guests/action-event.ts";

it("reports no clean shutdown for a guest that is being destroyed", () => {
  const action = (kind: string, guest: string) => ({ kind, guest, why: "the fleet shuts down" }) as never;
  const whileDestroying = (guest: string) =>
    actionEvent(action("shutdown", "db"), { outcome: "done" }, [action("destroy", guest)]);
  expect(whileDestroying("web")).toMatchObject({ code: "GUEST_STOPPED", guest: "db" });
  expect(whileDestroying("db")).toBeUndefined();
});
