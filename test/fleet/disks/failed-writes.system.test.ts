import { testFailingCopies } from "./failing-copies.ts";

testFailingCopies(["early", "late"], { isFuse: true });
