// @module-tag exclusive
import { lvm } from "./scenarios/lab-storages.ts";
import { describeFailover } from "./scenarios/suite.ts";

describeFailover(lvm);
