/** The join protocol is strict and negotiates no features, so this sentence is its wire format for the role. */
export function encodeRoleRefusal(admitted: string, requested: string): string {
  return `the token admits a host as ${admitted}, not as ${requested}`;
}

export function decodeRoleRefusal(why: string): "member" | "observer" | undefined {
  return /^the token admits a host as (member|observer), /.exec(why)?.[1] as "member" | "observer" | undefined;
}
