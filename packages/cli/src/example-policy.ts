import { fileURLToPath } from "node:url";

/** This file is at the same directory depth as the bundle, so the relative path works in both. */
export const examplePolicy: string = fileURLToPath(new URL("../../../deploy/examples/web-shop.cf", import.meta.url));
