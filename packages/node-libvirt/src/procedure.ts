/** Remote procedures are described as data, and {@link bind} turns a table of them into typed methods. */
import type { CallOptions } from "./call-options.ts";
import type { Codec, Value } from "./codec.ts";
import { remoteProgram } from "./frame.ts";

export interface Procedure<Args extends readonly unknown[], Result> {
  /** The name without `REMOTE_PROC_`, for error messages. */
  readonly name: string;
  readonly number: number;
  readonly program: number;
  readonly args: { readonly [Index in keyof Args]: Codec<Args[Index]> };
  readonly result: Codec<Result>;
}

export type AnyProcedure = Procedure<readonly unknown[], unknown>;

export function procedure<const Codecs extends readonly Codec<unknown>[], Result>(
  name: string,
  number: number,
  args: Codecs,
  result: Codec<Result>,
  program = remoteProgram,
): Procedure<{ -readonly [Index in keyof Codecs]: Value<Codecs[Index]> }, Result> {
  return { name, number, program, args: args as never, result };
}

/** Makes trailing arguments optional if they accept `undefined`. */
type OptionalTail<Args extends readonly unknown[]> = Args extends readonly [...infer Init, infer Last]
  ? undefined extends Last
    ? [...OptionalTail<Init>, Last?]
    : [...Args]
  : [];

export type Method<P> =
  P extends Procedure<infer Args, infer Result>
    ? (...args: [...OptionalTail<Args>, options?: CallOptions]) => Promise<Result>
    : never;

export type Methods<Table> = { readonly [Name in keyof Table]: Method<Table[Name]> };

export interface Caller {
  call<Args extends readonly unknown[], Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
  ): Promise<Result>;
}

export function bind<Table extends Readonly<Record<string, AnyProcedure>>>(
  caller: Caller,
  table: Table,
): Methods<Table> {
  const methods = Object.entries(table).map(([name, entry]) => {
    const count = entry.args.length;
    const method = (...given: unknown[]) => {
      const options = given[count] as CallOptions | undefined;
      given.length = count;
      return caller.call(entry, given, options);
    };
    return [name, method];
  });
  return Object.fromEntries(methods) as Methods<Table>;
}
