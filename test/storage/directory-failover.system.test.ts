// @module-tag exclusive
import { labDirectory } from "./scenarios/lab-storages.ts";
import { describeFailover } from "./scenarios/suite.ts";

describeFailover(labDirectory);
