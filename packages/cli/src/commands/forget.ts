/** `berth forget HOST`: `fleet remove`, where an operator looks for it after `confirm-dead`. */
export { defineRemoval as define } from "../membership/member-commands.ts";
