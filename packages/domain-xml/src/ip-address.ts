/** Normalizes IP addresses, so that `2001:DB8:0::1` equals `2001:db8::1` (RFC 4291 section 2.2). */

/** Expands an IPv6 address to eight groups. Returns IPv4 addresses unchanged, and `undefined` for other strings. */
export function normalAddress(text: string): string | undefined {
  if (bitsOfIpv4(text) !== undefined) return text;
  if (!/^[0-9A-Fa-f:]{2,39}$/.test(text) || !text.includes(":")) return undefined;
  const [head = "", tail, ...more] = text.split("::");
  if (more.length > 0) return undefined;
  const left = head === "" ? [] : head.split(":");
  const right = tail === undefined || tail === "" ? [] : tail.split(":");
  const missing = 8 - left.length - right.length;
  if (tail === undefined ? missing !== 0 : missing < 1) return undefined;
  const groups = [...left, ...new Array<string>(Math.max(missing, 0)).fill("0"), ...right];
  if (groups.some((group) => !/^[0-9A-Fa-f]{1,4}$/.test(group))) return undefined;
  return groups.map((group) => Number.parseInt(group, 16).toString(16)).join(":");
}

/** Returns the prefix length of a netmask such as `255.255.255.0`, or `undefined` if the string is not a netmask. */
export function prefixOfNetmask(netmask: string): number | undefined {
  const bits = bitsOfIpv4(netmask);
  if (bits === undefined) return undefined;
  const ones = bits.indexOf("0");
  if (ones < 0) return 32;
  return bits.slice(ones).includes("1") ? undefined : ones;
}

function bitsOfIpv4(text: string): string | undefined {
  const parts = text.split(".");
  if (parts.length !== 4 || parts.some((part) => !/^[0-9]{1,3}$/.test(part) || Number(part) > 255)) return undefined;
  return parts.map((part) => Number(part).toString(2).padStart(8, "0")).join("");
}
