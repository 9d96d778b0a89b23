/** Functions on file metadata. For a missing file, predicates are false and other functions have no result. */
import { scalar } from "../evaluate/policy-value.ts";
import type { FileDetails, FileStatus } from "../evaluate/policy-world.ts";
import { itemsOfArgument } from "./collection-argument.ts";
import { statFields, statText } from "./file-details.ts";
import { type FunctionFamily, parameter, textAt } from "./function-types.ts";

const file = parameter("file", "path");
const twoFiles = [parameter("first file", "path"), parameter("second file", "path")];

export const fileStatusFunctions = {
  fileexists: statusPredicate(() => true),
  isdir: statusPredicate((status) => status.kind === "directory"),
  isplain: statusPredicate((status) => status.kind === "file"),
  isexecutable: statusPredicate((status) => status.executable),
  islink: {
    parameters: [file],
    returns: "class",
    apply: (args, { world }) => world.fileDetails?.(textAt(args, 0))?.link !== undefined,
  },
  filesexist: {
    parameters: [parameter("files", "list")],
    returns: "class",
    apply: (args, context) => {
      const paths = itemsOfArgument(args[0], context);
      return (
        paths !== undefined && paths.length > 0 && paths.every((path) => context.world.fileStatus(path) !== undefined)
      );
    },
  },
  filesize: {
    parameters: [file],
    returns: "int",
    apply: (args, { world }) => {
      const status = world.fileStatus(textAt(args, 0));
      return status === undefined ? undefined : scalar(String(status.sizeBytes), "int");
    },
  },
  filestat: {
    parameters: [file, parameter("field", "string", statFields)],
    returns: "string",
    apply: (args, { world }) => {
      const details = world.fileDetails?.(textAt(args, 0));
      return details === undefined ? undefined : scalar(statText(textAt(args, 0), textAt(args, 1), details));
    },
  },
  isnewerthan: comparison((first, second) => first.modifiedSeconds > second.modifiedSeconds),
  accessedbefore: comparison((first, second) => first.accessedSeconds < second.accessedSeconds),
  // The comparison is the opposite of what the name suggests, as in cf-agent.
  changedbefore: comparison((first, second) => first.changedSeconds > second.changedSeconds),
  makerule: {
    parameters: [parameter("target", "path"), parameter("sources", "list")],
    returns: "class",
    apply: (args, context) => {
      const named = textAt(args, 1).startsWith("/") ? [textAt(args, 1)] : itemsOfArgument(args[1], context);
      const sources = named?.map((path) => context.world.fileDetails?.(path));
      if (sources === undefined || !sources.every((source) => source !== undefined)) return undefined;
      const target = context.world.fileDetails?.(textAt(args, 0));
      return target === undefined || sources.some((source) => source.modifiedSeconds > target.modifiedSeconds);
    },
  },
  diskfree: {
    parameters: [parameter("directory", "path")],
    returns: "int",
    apply: (args, { world }) => scalar(String(world.freeKibibytes?.(textAt(args, 0)) ?? 0), "int"),
  },
} satisfies FunctionFamily;

function statusPredicate(holds: (status: FileStatus) => boolean): FunctionFamily[string] {
  return {
    parameters: [file],
    returns: "class",
    apply: (args, { world }) => {
      const status = world.fileStatus(textAt(args, 0));
      return status !== undefined && holds(status);
    },
  };
}

function comparison(holds: (first: FileDetails, second: FileDetails) => boolean): FunctionFamily[string] {
  return {
    parameters: twoFiles,
    returns: "class",
    apply: (args, { world }) => {
      const [first, second] = [world.fileDetails?.(textAt(args, 0)), world.fileDetails?.(textAt(args, 1))];
      return first !== undefined && second !== undefined && holds(first, second);
    },
  };
}
