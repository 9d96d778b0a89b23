/** @module-tag exclusive */
import { nfsPool } from "./nfs-pool.ts";
import { poolContract } from "./pool-contract.ts";

poolContract(nfsPool);
