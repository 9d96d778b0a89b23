/** Reads the guests that VMware exports, and converts them with virt-v2v. */

export { convertDisks, removeConversion } from "./conversion.ts";
export { type Ova, readOva, requireUnchanged, verifyChecksums } from "./ova-file.ts";
export { requireConverter } from "./virt-v2v.ts";
