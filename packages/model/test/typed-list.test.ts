import { expect, it } from "vitest";
import { splitList, splitListBefore } from "../src/typed-list.ts";

it.each(["a,b,c", "a b c", "a, b , c", " a,,b,c, ", "a; b;c", "a\r\nb\tc\n"])("reads %j as three items", (text) => {
  expect(splitList(text)).toEqual(["a", "b", "c"]);
});

it.each(["", " ", ", ,"])("reads %j as no item", (text) => {
  expect(splitList(text)).toEqual([]);
  expect(splitListBefore(text, /\w+=/)).toEqual([]);
});

it.each(["a=1,5 G,b=2", "a=1,5 G b=2", ", a=1,5 G ; b=2, "])("keeps the separators inside the items of %j", (text) => {
  expect(splitListBefore(text, /\w+=/)).toEqual(["a=1,5 G", "b=2"]);
});
