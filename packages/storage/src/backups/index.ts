export { BackupDirectory } from "./backup-directory.ts";
export { BackupImages } from "./backup-images.ts";
export { serveImage } from "./image-server.ts";
