import { absentFunctions } from "./absent-functions.ts";
import { accountFunctions } from "./account-functions.ts";
import { classFunctions } from "./class-functions.ts";
import { commandFunctions } from "./command-functions.ts";
import { dataFileFunctions } from "./data-file-functions.ts";
import { dataFunctions } from "./data-functions.ts";
import { fileFunctions } from "./file-functions.ts";
import { fileSearchFunctions } from "./file-search-functions.ts";
import { fileStatusFunctions } from "./file-status-functions.ts";
import type { FunctionFamily, PolicyFunction } from "./function-types.ts";
import { hashFunctions } from "./hash-functions.ts";
import { listFunctions } from "./list-functions.ts";
import { mappingFunctions } from "./mapping-functions.ts";
import { moduleFunctions } from "./module-functions.ts";
import { networkFunctions } from "./network-functions.ts";
import { numberFunctions } from "./number-functions.ts";
import { pathFunctions } from "./path-functions.ts";
import { patternFunctions } from "./pattern-functions.ts";
import { peerFunctions } from "./peer-functions.ts";
import { rangeFunctions } from "./range-functions.ts";
import { serverFunctions } from "./server-functions.ts";
import { stateFunctions } from "./state-functions.ts";
import { systemFunctions } from "./system-functions.ts";
import { tableFunctions } from "./table-functions.ts";
import { textFunctions } from "./text-functions.ts";
import { timeFunctions } from "./time-functions.ts";
import { versionFunctions } from "./version-functions.ts";

const groups = {
  strings: { ...textFunctions, ...patternFunctions },
  numbers: { ...numberFunctions, ...rangeFunctions },
  "lists and containers": { ...listFunctions, ...dataFunctions, ...mappingFunctions },
  "classes and variables": { ...classFunctions, ...stateFunctions },
  "reading files and data": { ...dataFileFunctions, ...tableFunctions, ...fileFunctions },
  "paths and file status": { ...pathFunctions, ...fileSearchFunctions, ...fileStatusFunctions },
  digests: hashFunctions,
  time: timeFunctions,
  system: { ...versionFunctions, ...accountFunctions, ...systemFunctions },
  network: { ...networkFunctions, ...peerFunctions, ...serverFunctions },
  "commands and modules": { ...commandFunctions, ...moduleFunctions },
  "not implemented": absentFunctions,
} satisfies Readonly<Record<string, FunctionFamily>>;

export const functionGroups: Readonly<Record<string, FunctionFamily>> = groups;

type Groups = typeof groups;

/** Union of all function names, so that the compiler can check per-function tables for completeness. */
export type FunctionName = { [Group in keyof Groups]: keyof Groups[Group] }[keyof Groups];

export const functionTable: ReadonlyMap<string, PolicyFunction> = new Map(
  Object.values(functionGroups).flatMap((family) => Object.entries(family)),
);
