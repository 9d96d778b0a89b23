import type { ConnectionEncrypter, MessageStream } from "@libp2p/interface";
import { noise } from "@libp2p/noise";

type EncrypterFactory = ReturnType<typeof noise>;

type Bytes = Parameters<MessageStream["send"]>[0];

/** Reads the two-byte length prefix of each encrypted packet. */
interface PacketDecoder {
  lengthDecoder(data: Bytes): number;
}

/** The length to report for an incomplete prefix, so that the decoder waits for more data. */
const maxPacketLength = 0xffff;

/**
 * noise with two optimizations, both compatible on the wire:
 *
 * - noise writes a packet's length and ciphertext separately, which costs two system calls and two TCP segments per
 *   heartbeat. The patch combines them.
 * - After each packet noise reads the next length from an empty buffer and catches the error, which costs 4% of an idle
 *   agent's CPU time. The patch avoids the error.
 */
export function patchedNoise(): EncrypterFactory {
  const make = noise();
  return (...components) => {
    const encrypter: ConnectionEncrypter = make(...components);
    const inbound = encrypter.secureInbound.bind(encrypter);
    const outbound = encrypter.secureOutbound.bind(encrypter);
    encrypter.secureInbound = async (connection, options) =>
      skipEmptyReads(await inbound(coalesceWrites(connection), options));
    encrypter.secureOutbound = async (connection, options) =>
      skipEmptyReads(await outbound(coalesceWrites(connection), options));
    return encrypter as ReturnType<EncrypterFactory>;
  };
}

function coalesceWrites<T extends MessageStream>(connection: T): T {
  const send = connection.send.bind(connection);
  connection.send = (data) => send(data.subarray());
  return connection;
}

function skipEmptyReads<T extends { readonly connection: MessageStream }>(secured: T): T {
  const { decoder } = secured.connection as unknown as { readonly decoder: PacketDecoder };
  const decode = decoder.lengthDecoder;
  decoder.lengthDecoder = (data) => (data.byteLength < 2 ? maxPacketLength : decode(data));
  return secured;
}
