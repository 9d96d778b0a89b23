import { readFailure } from "@berth/runtime/state/read-file";
import { CliError } from "../core/cli-error.ts";

export function usage(message: string, remedy: string): CliError {
  return new CliError("USAGE", message, { remedy });
}

export function reading<T>(option: string, path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw usage(`${option} ${path} cannot be read: ${readFailure(error)}`, "Name a file on this host.");
  }
}
