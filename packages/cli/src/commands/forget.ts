/** `berth forget HOST` is `fleet remove` as a top-level command, where operators look for it after `confirm-dead`. */
export { defineRemoval as define } from "../membership/member-commands.ts";
