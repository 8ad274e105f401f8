import type { Clock } from '../../../../platform/base/index.ts'
import { ByteWriter } from '../../../../platform/bytes/index.ts'
import type { Connection } from '../../../../platform/host/index.ts'
import { type PeerFrameOf, writePeerFrame } from './peer-frames.ts'
import { SendWindow } from './send-window.ts'

/** Upper bound on the bytes of a frame besides its group name and payload. */
const HEADER_BYTES = 32

export interface PacedWriterSetup {
  readonly connection: Pick<Connection, 'writer'>
  readonly clock: Clock
  /** Writes a ping frame. */
  writePing(): void
}

/**
 * Writes the messages and requests of a bulk connection, in order and within a `SendWindow`. A frame that fits is written at
 * once. Others wait here, and leave in fragments as the peer answers the pings between them.
 */
export class PacedWriter {
  readonly #setup: PacedWriterSetup
  readonly #window: SendWindow
  /** Encoded frames that wait for the window, oldest first. */
  readonly #waiting: Uint8Array[] = []
  /** Bytes of the oldest waiting frame that were sent as fragments. */
  #offset = 0
  #waitingBytes = 0

  constructor(setup: PacedWriterSetup) {
    this.#setup = setup
    this.#window = new SendWindow(setup.clock)
  }

  get waitingBytes(): number {
    return this.#waitingBytes
  }

  get isStalled(): boolean {
    return this.#window.isStalled
  }

  write(frame: PeerFrameOf<'message'> | PeerFrameOf<'request'>): void {
    const bytes = HEADER_BYTES + frame.group.length + frame.payload.length
    if (this.#waiting.length === 0 && bytes <= this.#window.freeBytes) {
      writePeerFrame(this.#setup.connection.writer, frame)
      this.#sent(bytes)
      return
    }

    const copy = new ByteWriter(bytes)
    writePeerFrame(copy, frame)
    this.#waiting.push(copy.view())
    this.#waitingBytes += copy.length
    this.#writeWithinWindow()
  }

  ping(): void {
    this.#window.pingSent()
    this.#setup.writePing()
  }

  pongReceived(): void {
    this.#window.pongReceived(this.#waiting.length > 0)
    if (this.#window.isPingDue) this.ping()
    this.#writeWithinWindow()
  }

  /** Writes all waiting frames regardless of the window, before the connection ends. */
  writeAll(): void {
    while (this.#waiting.length > 0) this.#writeNext()
  }

  #writeWithinWindow(): void {
    while (this.#waiting.length > 0 && this.#window.freeBytes > 0) this.#writeNext()
  }

  /** Writes the oldest waiting frame, or its next fragment. */
  #writeNext(): void {
    const { connection } = this.#setup
    const frame = this.#waiting[0]!
    const bytes = frame.subarray(this.#offset, this.#offset + this.#window.bytesPerPing)
    const isLast = this.#offset + bytes.length === frame.length

    if (bytes.length === frame.length) connection.writer.bytes(frame)
    else writePeerFrame(connection.writer, { type: 'fragment', isLast: Number(isLast), bytes })

    if (isLast) this.#waiting.shift()
    this.#offset = isLast ? 0 : this.#offset + bytes.length
    this.#waitingBytes -= bytes.length
    this.#sent(bytes.length)
  }

  #sent(bytes: number): void {
    this.#window.sent(bytes)
    if (this.#window.isPingDue) this.ping()
  }
}
