import { nfs3, nfs4, nfs4Fenced } from "./scenarios/lab-storages.ts";
import { describeFailover } from "./scenarios/suite.ts";

describeFailover(nfs3);
describeFailover(nfs4);
describeFailover(nfs4Fenced);
