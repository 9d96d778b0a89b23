import { storageFaults } from "../../support/failing-storage.ts";
import { testFailingMigrations } from "./failing-copies.ts";

testFailingMigrations(storageFaults);
