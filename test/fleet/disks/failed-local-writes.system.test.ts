import { storageFaults } from "../../support/failing-storage.ts";
import { testFailingCopies } from "./failing-copies.ts";

testFailingCopies(storageFaults, { isFuse: false });
