import { testFailingCopies } from "./failing-copies.ts";

testFailingCopies(["flush"], { isFuse: true });
