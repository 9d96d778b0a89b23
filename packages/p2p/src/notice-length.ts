/** Size limit of a notice, in characters of JSON. The definition of a guest with 100 disks takes a tenth of it. */
export const maxNoticeLength = 512_000;
