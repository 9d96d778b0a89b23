/** Warns about attributes that a guest type does not support. docs/policy.md has the table for all types. */
import type { EnvironmentState, GuestType } from "@berth/model";
import type { AttributeReader } from "./environment-attributes.ts";

/** These are only warnings: the rest of the promise still applies. */
export function warnOfUnsupportedAttributes(type: GuestType, state: EnvironmentState, reader: AttributeReader): void {
  const warn = (place: "environment_resources" | "environment_interface", name: string, why: string) => {
    const position = reader.raw(place, name)?.attribute.value.position;
    if (position !== undefined) reader.fail("GUEST_ATTRIBUTE_LACKING", position, why, { severity: "warning" });
  };
  if (type === "esx") {
    for (const name of ["env_addresses", "env_name"])
      warn("environment_interface", name, `${name} has no effect for type esx: configure it inside the guest`);
  }
  if ((type !== "zone" && type !== "vbox") || state !== "create") return;
  const isSpecified = ["env_spec", "env_spec_file"].some((name) => reader.raw("environment_resources", name));
  if (isSpecified) return;
  const why = `cannot create a ${type === "zone" ? "container" : "VirtualBox guest"}: a new one needs env_spec`;
  for (const name of ["env_network", "env_addresses"]) warn("environment_interface", name, `${name} ${why}`);
  for (const name of ["env_cpus", "env_memory", "env_disk", "env_baseline"])
    warn("environment_resources", name, `${name} ${why}`);
}
