/** Network filter procedures. Procedure numbers are from libvirt's `src/remote/remote_protocol.x`. */
import { flags, struct, text, uuid } from "./codec.ts";
import { listed, listFilter } from "./handle.ts";
import { procedure } from "./procedure.ts";

/** libvirt's `remote_nonnull_nwfilter`. */
const filter = struct({ name: text, uuid });

export const networkFilterProcedures = {
  list: procedure("CONNECT_LIST_ALL_NWFILTERS", 286, [listFilter({})], listed(filter)),
  xml: procedure("NWFILTER_GET_XML_DESC", 177, [filter, flags({})], text),
} as const;
