import { errorMessage } from '../../../platform/base/index.ts'
import { type AnyFrame, ByteReader, type FrameCodec } from '../../../platform/bytes/index.ts'

const LENGTH_BYTES = 4

/**
 * Calls `take` for each command of a log entry; the commands share its memory. A malformed command is reported to
 * `ignored` and ends the entry, identically on every node.
 */
export function readCommands<Commands>(
  codec: FrameCodec<Commands>,
  entry: Uint8Array,
  take: (command: AnyFrame<Commands>) => void,
  ignored: (reason: string) => void,
): void {
  for (let at = 0; at < entry.length; ) {
    let command: AnyFrame<Commands> | undefined
    try {
      const end = at + LENGTH_BYTES + new ByteReader(entry, at).uint32()
      command = codec.read(entry, at, Math.min(end, entry.length))
      at = end
    } catch (error) {
      ignored(errorMessage(error))
      return
    }
    take(command)
  }
}
