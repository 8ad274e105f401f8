import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import { consensusError } from '../errors.ts'

// The hard state of ZAB and of Multi-Paxos on disk, big-endian: u8 version, counter, counter. As in messages, the upper
// two bits of the version identify the protocol.

export function encodeCounterPair(version: number, first: number, second: number): Uint8Array {
  const writer = new ByteWriter(17)
  writer.uint8(version)
  writer.counter(first)
  writer.counter(second)
  return writer.view()
}

/** Throws `CONSENSUS_STATE_UNREADABLE`: a node that does not know what it has promised must not start. */
export function decodeCounterPair(
  protocol: string,
  version: number,
  bytes: Uint8Array,
): readonly [number, number] {
  if (bytes[0] !== version)
    throw consensusError(
      'CONSENSUS_STATE_UNREADABLE',
      `the ${protocol} hard state has version ${bytes[0]}, but this build reads version ${version}`,
    )
  try {
    const reader = new ByteReader(bytes, 1)
    const pair = [reader.counter(), reader.counter()] as const
    reader.finish()
    return pair
  } catch (cause) {
    throw consensusError('CONSENSUS_STATE_UNREADABLE', `the ${protocol} hard state is corrupt`, { cause })
  }
}
