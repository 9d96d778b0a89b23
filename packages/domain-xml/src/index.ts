/** Parses, validates, merges and builds libvirt XML. This package has no side effects. */

export {
  cloudSeedOf,
  isSeedPath,
  keptSeedDirectory,
  seedDirectory,
  seedDisk,
  seededMac,
  staticAddressesName,
  staticAddressesOf,
} from "./cloud-seed.ts";
export * from "./comparison-cache.ts";
export * from "./definition-edit.ts";
export * from "./definition-facts.ts";
export * from "./definition-normalization.ts";
export * from "./disk-driver.ts";
export * from "./disk-error-policy.ts";
export * from "./disk-images.ts";
export * from "./disk-order.ts";
export * from "./domain-builder.ts";
export type { DefinitionEdit, Difference, EditScope, EditVersions, PartChange } from "./edit-versions.ts";
export { pairChildren } from "./element-identity.ts";
export { kindOf, type LiveCall, sameAttribute, sameText } from "./element-kinds.ts";
export * from "./exclusive-resources.ts";
export * from "./firmware-devices.ts";
export * from "./guest-changes.ts";
export * from "./guest-clone.ts";
export * from "./guest-disks.ts";
export * from "./guest-hardware.ts";
export * from "./guest-identity.ts";
export * from "./guest-state.ts";
export * from "./host-capabilities.ts";
export * from "./host-needs.ts";
export * from "./isolated-definition.ts";
export {
  hasLeftItsDisk,
  leftDisks,
  leftDisksElement,
  leftDisksNote,
  withLeftDisksOf,
  withoutLeftDisks,
} from "./left-disks.ts";
export * from "./memory-size.ts";
export * from "./network-entries.ts";
export * from "./portable-network.ts";
export { mayHaveSecrets, withoutSecretParts } from "./secrets.ts";
export * from "./spec-check.ts";
export * from "./spec-position.ts";
export * from "./uuid.ts";
export { parseCpuList, sizeOfAttributeKib } from "./value-forms.ts";
export * from "./vmware/machine.ts";
export { machinePart, portGroupDefault } from "./vmware/machine-building.ts";
export { type MachineReading, readMachine } from "./vmware/machine-reading.ts";
export * from "./vmware/machine-writing.ts";
export * from "./vmware/virtual-switch.ts";
export * from "./volume-names.ts";
export type { XmlProblem, XmlProblemCode } from "./xml-problem.ts";
export * from "./xml-reader.ts";
export * from "./xml-tree.ts";
export * from "./xml-writer.ts";
