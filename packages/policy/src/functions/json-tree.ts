/** Builds nested objects from index paths: `[a][x]` = 1 and `[a][y]` = 2 become `{ a: { x: 1, y: 2 } }`. */
import type { JsonObject, JsonValue } from "../evaluate/json-value.ts";

type Tree = Map<string, JsonValue>;

/** Builds the object in entry order. If both `[a]` and `[a][x]` exist, the deeper path wins. */
export function treeOf(entries: Iterable<readonly [path: readonly string[], value: JsonValue]>): JsonObject {
  const root: Tree = new Map();
  /** Only maps created here may be modified, because a value may be a data container that belongs to a variable. */
  const branches = new Map<JsonValue | undefined, Tree>();
  for (const [path, value] of entries) {
    let tree = root;
    for (const key of path.slice(0, -1)) {
      const found = branches.get(tree.get(key));
      const next: Tree = found ?? new Map();
      if (found === undefined) {
        tree.set(key, next);
        branches.set(next, next);
      }
      tree = next;
    }
    const last = path.at(-1);
    if (last !== undefined && !branches.has(tree.get(last))) tree.set(last, value);
  }
  return root;
}
