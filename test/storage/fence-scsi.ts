/** Runs on the lab machine h2, as the new owner of a guest on `/dev/sda` whose host h1 has failed. */
import { fencingOwner } from "../support/fencing-owner.ts";

const scsi = { agent: "fence_scsi", parameters: { devices: "/dev/sda" }, hosts: { h1: { key: 1 }, h2: { key: 2 } } };
const { fencing, codes } = fencingOwner({ fencing: { devices: { scsi } } }, ["/dev/sda"]);
console.log(await fencing.fence({ host: "h1", inc: 3 }, "db"));
await fencing.admit("db");
console.log(codes.join());
