import { readFailure } from "@berth/runtime/state/read-file";
import { CliError } from "../core/cli-error.ts";

export function usage(message: string, remedy: string): CliError {
  return new CliError("USAGE", message, { remedy });
}

/** Applies a field of the command's schema, and reports a failure in terms of the option. */
export function requireValid(
  field: { safeParse(value: unknown): { readonly success: boolean } },
  value: unknown,
  message: string,
  remedy: string,
): void {
  if (!field.safeParse(value).success) throw usage(message, remedy);
}

export function reading<T>(option: string, path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw usage(`${option} ${path} cannot be read: ${readFailure(error)}`, "Name a file on this host.");
  }
}
