import { splitList } from "@berth/model/typed-list";
import * as z from "zod";

/** A YAML list, or one string with the items as an option or a variable would take them. */
export function listOf<Item extends z.ZodType>(item: Item, { min = 0 } = {}) {
  const list = z.array(item, "a list such as [a, b] is needed").min(min, "the list must not be empty");
  return z.preprocess((given, context) => {
    if (typeof given !== "string") return given;
    const items = splitList(given);
    // An item of a string has no position of its own in the file, so its error belongs to the key.
    const [issue] = list.safeParse(items).error?.issues ?? [];
    if (issue !== undefined) context.addIssue(issue.message);
    return items;
  }, list);
}
