export { BackupDirectory, type FolderProof } from "./backup-directory.ts";
export { BackupImages } from "./backup-images.ts";
export { serveImage } from "./image-server.ts";
export { rehearseBackup, requireScratch } from "./rehearsal.ts";
