import { errorMessage } from '../../../platform/base/index.ts'
import { type AnyFrame, ByteWriter, type FrameTable, frameCodec } from '../../../platform/bytes/index.ts'
import { clusterError } from '../../cluster/index.ts'

/** The frames with which a member copies the pages that a received snapshot refers to. */
interface PageFrames {
  /** Requests the bytes from `offset` on of a page in the sender's snapshot of entry `snapshot`. */
  readonly fetch: {
    readonly snapshot: number
    readonly file: number
    readonly at: number
    readonly bytes: number
    readonly crc: number
    readonly offset: number
  }
  readonly part: { readonly bytes: Uint8Array }
  /** The page's file is deleted, because committed entries after the snapshot settle all its messages. */
  readonly settled: object
  /** The sender cannot provide the pages of that snapshot. */
  readonly unavailable: object
}

export type PageFrame = AnyFrame<PageFrames>

/** Name of the peer group that carries these frames. */
export const PAGES_GROUP = 'mq pages'
/** Largest `part`, and the limit on the bytes that a member requests at a time. */
export const PART_BYTES_MAX: number = 2 ** 20

const PAGE_FRAMES: FrameTable<PageFrames> = {
  fetch: {
    number: 1,
    fields: {
      snapshot: 'counter',
      file: 'counter',
      at: 'counter',
      bytes: 'counter',
      crc: 'counter',
      offset: 'counter',
    },
  },
  part: { number: 2, fields: { bytes: 'rest' } },
  settled: { number: 3, fields: {} },
  unavailable: { number: 4, fields: {} },
}

const codec = frameCodec(PAGE_FRAMES)

/** Resets `writer` and returns a view of its buffer. */
export function encodePageFrame(frame: PageFrame, writer: ByteWriter = new ByteWriter()): Uint8Array {
  writer.reset()
  codec.write(writer, frame)
  return writer.view()
}

/** The frame shares memory with `bytes`. Throws `CLUSTER_PROTOCOL_VIOLATION`. */
export function decodePageFrame(bytes: Uint8Array): PageFrame {
  try {
    return codec.read(bytes, 0, bytes.length)
  } catch (cause) {
    const why = errorMessage(cause)
    throw clusterError('CLUSTER_PROTOCOL_VIOLATION', `malformed page frame: ${why}`, { cause })
  }
}
