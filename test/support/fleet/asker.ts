/** `node asker.ts ADDRESS` polls an answering guest over UDP and prints each sequence number that it returns. */
import { createSocket } from "node:dgram";

const socket = createSocket("udp4").on("message", (answer) => console.log(answer.readUInt16LE()));
setInterval(() => socket.send(Buffer.alloc(2), 7, process.argv[2], () => {}), 40);
