export type FormValue = string | FormNode;
/** Parameters by name. List items are named by their index. */
export interface FormNode {
  [name: string]: FormValue | undefined;
}

/** Parses `Filter.1.Name=x` as `{ Filter: { 1: { Name: "x" } } }`. */
export function parseForm(text: string): FormNode {
  const root: FormNode = {};
  for (const [key, value] of new URLSearchParams(text)) {
    const path = key.split(".");
    const last = path.pop() ?? "";
    let node = root;
    for (const part of path) {
      const next = node[part];
      const below: FormNode = typeof next === "object" ? next : {};
      node[part] = below;
      node = below;
    }
    node[last] = value;
  }
  return root;
}

export function textIn(node: FormNode | undefined, name: string): string | undefined {
  const value = node?.[name];
  return typeof value === "string" ? value : undefined;
}

export function nodeIn(node: FormNode | undefined, name: string): FormNode | undefined {
  const value = node?.[name];
  return typeof value === "object" ? value : undefined;
}

export function itemsIn<Item extends FormValue = FormValue>(node: FormNode | undefined, name: string): Item[] {
  const list = Object.entries(nodeIn(node, name) ?? {}) as [string, Item][];
  return list.sort(([left], [right]) => Number(left) - Number(right)).map(([, item]) => item);
}

export type ResponseValue =
  | string
  | number
  | boolean
  | undefined
  | readonly ResponseValue[]
  | { readonly [name: string]: ResponseValue };

export function writeResponse(response: ResponseValue): string {
  if (isList(response)) return response.map((item) => `<item>${writeResponse(item)}</item>`).join("");
  if (typeof response !== "object") return String(response).replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`);
  return Object.entries(response)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `<${name}>${writeResponse(value)}</${name}>`)
    .join("");
}

function isList(response: ResponseValue): response is readonly ResponseValue[] {
  return Array.isArray(response);
}

/** Returns one page of at most three items, and the token of the next page. */
export function page<Item>(
  items: readonly Item[],
  request: FormNode,
): { readonly items: readonly Item[]; readonly nextToken: string | undefined } {
  const from = Number(textIn(request, "NextToken") ?? 0);
  const to = from + Math.min(3, Number(textIn(request, "MaxResults") ?? 3));
  return { items: items.slice(from, to), nextToken: to < items.length ? String(to) : undefined };
}
