/** Every field of the table with what the policy says of it, so that a row which nothing reads is a type error. */
export type ReadFields<Fields> = { readonly [Name in keyof Required<Fields>]: Fields[Name] };

/** Without the fields of which the policy says nothing. */
export function statedFields<Fields>(read: ReadFields<Fields>): Fields {
  const stated: Partial<Fields> = {};
  for (const name in read) if (read[name] !== undefined) stated[name] = read[name];
  return stated as Fields;
}
