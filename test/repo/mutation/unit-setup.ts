import { relative } from "node:path";
import { beforeAll, expect } from "vitest";
import { beginTrial } from "./load-hook.ts";

beforeAll(() => beginTrial(relative(process.cwd(), expect.getState().testPath ?? "")));
