/** `node asker.ts ADDRESS`: asks an answering guest all the time, and prints each number that comes back. */
import { createSocket } from "node:dgram";

const socket = createSocket("udp4").on("message", (answer) => console.log(answer.readUInt16LE()));
setInterval(() => socket.send(Buffer.alloc(2), 7, process.argv[2], () => {}), 40);
