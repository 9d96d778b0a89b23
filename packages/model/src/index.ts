/** Types, tables and formatting functions shared by all packages. */
export * from "./diagnostic.ts";
export * from "./doctor-domains.ts";
export * from "./environment-promise.ts";
export * from "./environment-type.ts";
export * from "./guest-attributes.ts";
export * from "./observed.ts";
export * from "./outcome.ts";
export * from "./ownership.ts";
export * from "./redaction.ts";
export * from "./shell-words.ts";
export * from "./source-position.ts";
