import { ceph } from "./scenarios/native-storages.ts";
import { describeFailover } from "./scenarios/suite.ts";

describeFailover(ceph);
