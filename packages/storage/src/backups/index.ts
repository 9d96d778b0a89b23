export { BackupDirectory, type FolderProof } from "./backup-directory.ts";
export { BackupImages, DamagedBase } from "./backup-images.ts";
export { type GuestFile, GuestFiles } from "./guest-files.ts";
export { Guestfish } from "./guestfish.ts";
export { readImageAsAnyUser, serveImage } from "./image-server.ts";
export { rehearseBackup, requireScratch } from "./rehearsal.ts";
export { exportBytes, type NbdAddress } from "./writer/nbd-client.ts";
