/** Makes every key of `Fields` required, so that an attribute that the evaluator does not read is a type error. */
export type ReadFields<Fields> = { readonly [Name in keyof Required<Fields>]: Fields[Name] };

export function statedFields<Fields>(read: ReadFields<Fields>): Fields {
  const stated: Partial<Fields> = {};
  for (const name in read) if (read[name] !== undefined) stated[name] = read[name];
  return stated as Fields;
}
