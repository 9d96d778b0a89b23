/**
 * Sizes in libvirt's XML: an integer and a case-insensitive unit, which defaults to KiB. `k` and `KiB` are 1024 bytes,
 * and `KB` is 1000. Sizes are compared in KiB, rounded up as libvirt does.
 *
 * Source: https://libvirt.org/formatdomain.html#memory-allocation
 */
import type { XmlElement } from "./xml-tree.ts";
import { attributeOf, textOf } from "./xml-tree.ts";

const powers = ["k", "m", "g", "t", "p", "e"];

export function bytesPerUnit(unit: string): bigint | undefined {
  const lowerCase = unit.toLowerCase();
  if (lowerCase === "b" || lowerCase === "byte" || lowerCase === "bytes") return 1n;
  const power = powers.indexOf(lowerCase.charAt(0)) + 1;
  if (power === 0) return undefined;
  const rest = lowerCase.slice(1);
  if (rest === "" || rest === "ib") return 1024n ** BigInt(power);
  return rest === "b" ? 1000n ** BigInt(power) : undefined;
}

/** Returns `undefined` unless the element is a valid size, such as `<memory unit='MiB'>512</memory>`. */
export function sizeKib(element: XmlElement): number | undefined {
  const text = textOf(element);
  const unit = bytesPerUnit(attributeOf(element, "unit") ?? "KiB");
  if (unit === undefined || !/^[0-9]{1,19}$/.test(text)) return undefined;
  return Number((BigInt(text) * unit + 1023n) / 1024n);
}
