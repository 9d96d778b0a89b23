/**
 * Validates MessagePack bytes before they are decoded.
 *
 * The decoder trusts lengths: five bytes can make it allocate an array of thirty million elements, and nested arrays
 * use its stack. It also builds dates, sets, regular expressions and references on request. So everything announced
 * must be present, nesting is bounded, and only nil, booleans, numbers, strings, arrays and maps may occur.
 */

/** Limit on nesting depth. Berth's deepest message has 7 levels. */
export const depthMax = 16;

export function isPlainMessagePack(bytes: Uint8Array): boolean {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  // Number of values still expected at each nesting level. This explicit stack is bounded by `depthMax`.
  const open: number[] = [1];
  let at = 0;
  while (open.length > 0) {
    const left = open[open.length - 1] as number;
    if (left === 0) {
      open.pop();
      continue;
    }
    open[open.length - 1] = left - 1;
    const item = readItem(view, at);
    if (item === undefined) return false;
    at = item.next;
    if (item.values > 0 && open.push(item.values) > depthMax) return false;
  }
  return at === bytes.length;
}

interface Item {
  /** Offset after the item's header and, for strings and numbers, its content. */
  readonly next: number;
  /** Number of values that the item contains; a map entry counts as two. */
  readonly values: number;
}

function readItem(view: DataView, at: number): Item | undefined {
  if (at >= view.byteLength) return undefined;
  const code = view.getUint8(at);
  if (code <= 0x7f || code >= 0xe0) return { next: at + 1, values: 0 };
  if (code <= 0x8f) return { next: at + 1, values: (code & 0x0f) * 2 };
  if (code <= 0x9f) return { next: at + 1, values: code & 0x0f };
  if (code <= 0xbf) return leaf(view, at + 1 + (code & 0x1f));
  switch (code) {
    case 0xc0:
    case 0xc2:
    case 0xc3:
      return { next: at + 1, values: 0 };
    case 0xca:
    case 0xce:
    case 0xd2:
      return leaf(view, at + 5);
    case 0xcb:
    case 0xcf:
    case 0xd3:
      return leaf(view, at + 9);
    case 0xcc:
    case 0xd0:
      return leaf(view, at + 2);
    case 0xcd:
    case 0xd1:
      return leaf(view, at + 3);
    case 0xd9:
      return at + 2 > view.byteLength ? undefined : leaf(view, at + 2 + view.getUint8(at + 1));
    case 0xda:
      return at + 3 > view.byteLength ? undefined : leaf(view, at + 3 + view.getUint16(at + 1));
    case 0xdc:
    case 0xde:
      if (at + 3 > view.byteLength) return undefined;
      return { next: at + 3, values: view.getUint16(at + 1) * (code === 0xde ? 2 : 1) };
    default:
      // Reject binary, extension types, and 32-bit lengths, which exceed any frame.
      return undefined;
  }
}

function leaf(view: DataView, next: number): Item | undefined {
  return next <= view.byteLength ? { next, values: 0 } : undefined;
}
