/**
 * XDR (RFC 4506), the encoding of libvirt's protocol. Values are big-endian in four-byte units. A string is its length,
 * its bytes, and zero padding.
 *
 * The reader treats its input as untrusted. It never reads past the end of its frame, and checks every length against
 * the remaining bytes and the protocol's limit first, so a frame cannot make it allocate more than the frame's size.
 */
import { clientError, type LibvirtError } from "./errors.ts";

const unit = 4;
const twoTo32 = 0x1_0000_0000;
const initialCapacity = 128;

function padded(length: number): number {
  return (length + unit - 1) & ~(unit - 1);
}

/** Reads one frame's payload. @throws LibvirtError `DECODE` from every method */
export class XdrReader {
  readonly #bytes: Buffer;
  #offset: number;

  constructor(bytes: Buffer, offset = 0) {
    this.#bytes = bytes;
    this.#offset = offset;
  }

  get left(): number {
    return this.#bytes.length - this.#offset;
  }

  uint32(): number {
    return this.#bytes.readUInt32BE(this.#take(unit));
  }

  int32(): number {
    return this.#bytes.readInt32BE(this.#take(unit));
  }

  /** Reads an unsigned 64-bit integer. Values above 2^53 are rounded, which is precise enough for sizes and times. */
  uint64(): number {
    const at = this.#take(2 * unit);
    return this.#bytes.readUInt32BE(at) * twoTo32 + this.#bytes.readUInt32BE(at + unit);
  }

  int64(): number {
    const at = this.#take(2 * unit);
    return this.#bytes.readInt32BE(at) * twoTo32 + this.#bytes.readUInt32BE(at + unit);
  }

  float64(): number {
    return this.#bytes.readDoubleBE(this.#take(2 * unit));
  }

  bool(): boolean {
    const value = this.uint32();
    if (value > 1) throw this.#error(`a boolean is ${value}`);
    return value === 1;
  }

  string(maximumBytes: number): string {
    const length = this.#length(maximumBytes, "text");
    const at = this.#take(padded(length));
    return this.#bytes.toString("utf8", at, at + length);
  }

  fixedHex(length: number): string {
    const at = this.#take(padded(length));
    return this.#bytes.toString("hex", at, at + length);
  }

  /** Reads an array's length, and checks that the frame can hold that many items of at least `itemBytes`. */
  count(maximum: number, itemBytes: number): number {
    const count = this.uint32();
    if (count > maximum) throw this.#error(`a list has ${count} items, more than the ${maximum} allowed`);
    if (count * itemBytes > this.left) {
      throw this.#error(
        `a list claims ${count} items of ${itemBytes} bytes or more, but only ${this.left} bytes are left`,
      );
    }
    return count;
  }

  end(): void {
    if (this.left !== 0) throw this.#error(`${this.left} bytes are left over`);
  }

  #length(maximum: number, what: string): number {
    const length = this.uint32();
    if (length > maximum) throw this.#error(`a ${what} has ${length} bytes, more than the ${maximum} allowed`);
    return length;
  }

  #take(length: number): number {
    if (length > this.left) throw this.#error(`${length} bytes are needed, but only ${this.left} are left`);
    const at = this.#offset;
    this.#offset += length;
    return at;
  }

  #error(what: string): LibvirtError {
    return clientError("DECODE", `libvirt's answer cannot be read: ${what} (offset ${this.#offset})`);
  }
}

export class XdrWriter {
  #bytes = Buffer.allocUnsafe(initialCapacity);
  #length = 0;

  uint32(value: number): void {
    if (!Number.isInteger(value) || value < 0 || value >= twoTo32) throw new TypeError(`${value} is not a uint32`);
    this.#put(this.#grow(unit), value);
  }

  int32(value: number): void {
    if (value !== (value | 0)) throw new TypeError(`${value} is not an int32`);
    this.#put(this.#grow(unit), value);
  }

  uint64(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) throw new TypeError(`${value} is not an integer from 0 to 2^53 - 1`);
    const at = this.#grow(2 * unit);
    this.#bytes.writeUInt32BE(Math.floor(value / twoTo32), at);
    this.#bytes.writeUInt32BE(value % twoTo32, at + unit);
  }

  int64(value: number): void {
    if (!Number.isSafeInteger(value)) throw new TypeError(`${value} is not a safe integer`);
    const at = this.#grow(2 * unit);
    this.#bytes.writeBigInt64BE(BigInt(value), at);
  }

  float64(value: number): void {
    const at = this.#grow(2 * unit);
    this.#bytes.writeDoubleBE(value, at);
  }

  bool(value: boolean): void {
    this.uint32(value ? 1 : 0);
  }

  /** @throws LibvirtError `ENCODE` if the string exceeds the protocol's limit */
  string(value: string, maximumBytes: number): void {
    // libvirt uses C strings, so it would truncate the value at the NUL and act on the prefix.
    if (value.includes("\0")) throw new TypeError("a string for libvirt cannot contain a NUL character");
    const length = Buffer.byteLength(value);
    if (length > maximumBytes) {
      throw clientError("ENCODE", `a string of ${length} bytes exceeds libvirt's limit of ${maximumBytes}`);
    }
    this.uint32(length);
    const at = this.#grow(padded(length));
    this.#clearPadding(length);
    this.#bytes.write(value, at, length, "utf8");
  }

  fixedHex(value: string, length: number): void {
    const at = this.#grow(padded(length));
    this.#clearPadding(length);
    if (value.length !== 2 * length || this.#bytes.write(value, at, length, "hex") !== length) {
      throw new TypeError(`${JSON.stringify(value)} is not ${length} bytes in hexadecimal`);
    }
  }

  /** Overwrites an earlier value, such as a frame's length, which is known last. */
  patchUint32(offset: number, value: number): void {
    this.#put(offset, value);
  }

  get length(): number {
    return this.#length;
  }

  /** Returns the written bytes without copying. Use the result before writing more. */
  bytes(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Buffer's methods would validate the value again, which would dominate the cost of a short call. */
  #put(at: number, value: number): void {
    const bytes = this.#bytes;
    bytes[at] = value >>> 24;
    bytes[at + 1] = value >>> 16;
    bytes[at + 2] = value >>> 8;
    bytes[at + 3] = value;
  }

  /** Zeroes the padding of the last reserved field. Must be called before the field is written. */
  #clearPadding(length: number): void {
    if (length % unit !== 0) this.#put(this.#length - unit, 0);
  }

  /** Returns the offset of the reserved bytes. It may replace `#bytes`, so call it before reading that field. */
  #grow(length: number): number {
    const at = this.#length;
    this.#length += length;
    if (this.#length > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.#length, 2 * this.#bytes.length));
      this.#bytes.copy(larger, 0, 0, at);
      this.#bytes = larger;
    }
    return at;
  }
}
