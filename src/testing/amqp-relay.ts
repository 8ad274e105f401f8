// An AMQP 0-9-1 frame is `u8 type | u16 channel | u32 length | payload | u8 end`, and a method's payload begins with
// its class and method ids. The full codec is not imported, because loading it takes longer than starting a server.

const METHOD = 1
const HEARTBEAT = 8
const FRAME_END = 0xce
const HEAD_BYTES = 7
/** Class id and method id as one u32. */
const START_OK = 0x000a_000b
const BLOCKED = 0x000a_003c
const UNBLOCKED = 0x000a_003d
const PUBLISH = 0x003c_0028
const ACK = 0x003c_0050
const NACK = 0x003c_0078
/** Length of the protocol header that precedes a client's first frame. */
const PROTOCOL_HEADER_BYTES = 8

/** The publisher faults in effect, shared by all connections of a proxy. */
export interface PublisherFaults {
  /** The reason for `connection.blocked`. Undefined while publishers are not blocked. */
  blockedReason: string | undefined
  /** Turns each `basic.ack` into a `basic.nack`. */
  refusesConfirms: boolean
}

/** True if the bytes begin with the AMQP protocol header. */
export function beginsAsAmqp(bytes: Buffer): boolean {
  return bytes.toString('latin1', 0, 4) === 'AMQP'
}

/** Relays one AMQP connection frame by frame, so that frames can be held back, changed or injected. */
export class AmqpRelay {
  readonly #faults: PublisherFaults
  readonly #toClient: (bytes: Buffer) => void
  readonly #toServer: (bytes: Buffer) => void
  readonly #ofClient = new Frames()
  readonly #ofServer = new Frames()
  /** Frames that the client has sent since it was blocked. Undefined while it is not blocked. */
  #held: Buffer[] | undefined
  #supportsBlocked = false

  constructor(faults: PublisherFaults, toClient: (bytes: Buffer) => void, toServer: (bytes: Buffer) => void) {
    this.#faults = faults
    this.#toClient = toClient
    this.#toServer = toServer
  }

  fromClient(chunk: Buffer): void {
    for (const frame of this.#ofClient.take(chunk)) {
      const method = methodOf(frame)
      // The client lists this among its capabilities.
      if (method === START_OK) this.#supportsBlocked = frame.includes('connection.blocked')
      if (method === PUBLISH && this.#faults.blockedReason !== undefined) this.#block()
      // Heartbeats may appear between any two frames and must pass, or the broker would consider the client dead.
      if (this.#held === undefined || frame[0] === HEARTBEAT) this.#toServer(frame)
      else this.#held.push(frame)
    }
  }

  fromServer(chunk: Buffer): void {
    for (const frame of this.#ofServer.take(chunk)) {
      // Both methods consist of a delivery tag and one byte of flags.
      if (methodOf(frame) === ACK && this.#faults.refusesConfirms) frame.writeUInt32BE(NACK, HEAD_BYTES)
      this.#toClient(frame)
    }
  }

  /** Unblocks the client and forwards the held frames to the broker. */
  unblock(): void {
    const held = this.#held
    if (held === undefined) return
    this.#held = undefined
    if (this.#supportsBlocked) this.#toClient(methodFrame(UNBLOCKED, Buffer.alloc(0)))
    for (const frame of held) this.#toServer(frame)
  }

  #block(): void {
    if (this.#held) return
    this.#held = []
    const reason = Buffer.from(this.#faults.blockedReason!).subarray(0, 255)
    if (this.#supportsBlocked)
      this.#toClient(methodFrame(BLOCKED, Buffer.concat([Buffer.of(reason.length), reason])))
  }
}

/** Splits a stream into copied frames. The protocol header counts as a frame. */
class Frames {
  #rest: Buffer = Buffer.alloc(0)

  take(chunk: Buffer): Buffer[] {
    const bytes = Buffer.concat([this.#rest, chunk])
    const frames: Buffer[] = []
    let at = 0
    while (bytes.length - at >= HEAD_BYTES) {
      const isFrame = bytes[at]! <= HEARTBEAT
      const length = isFrame ? HEAD_BYTES + bytes.readUInt32BE(at + 3) + 1 : PROTOCOL_HEADER_BYTES
      if (at + length > bytes.length) break
      frames.push(bytes.subarray(at, at + length))
      at += length
    }
    this.#rest = bytes.subarray(at)
    return frames
  }
}

function methodOf(frame: Buffer): number {
  return frame[0] === METHOD && frame.length > HEAD_BYTES + 4 ? frame.readUInt32BE(HEAD_BYTES) : 0
}

function methodFrame(method: number, fields: Buffer): Buffer {
  const frame = Buffer.alloc(HEAD_BYTES + 4 + fields.length + 1)
  frame[0] = METHOD
  frame.writeUInt32BE(4 + fields.length, 3)
  frame.writeUInt32BE(method, HEAD_BYTES)
  fields.copy(frame, HEAD_BYTES + 4)
  frame[frame.length - 1] = FRAME_END
  return frame
}
