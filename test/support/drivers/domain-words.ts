import { isActive, type ObservedDomain } from "@berth/model";

/** Returns `absent`, or `running`, `paused` or `off` followed by `transient` and `saved` if they apply. */
export function inWords(domain: ObservedDomain | undefined): string {
  if (domain === undefined) return "absent";
  const state = isActive(domain.state) ? domain.state : "off";
  return [state, domain.persistent ? "" : "transient", domain.managedSave ? "saved" : ""].filter(Boolean).join(" ");
}
