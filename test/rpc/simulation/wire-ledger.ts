import type { LinkWatcher, PipeWatcher } from '../../../sim/simulator/index.ts'
import { FRAMES, type FrameName } from '../../../src/rpc/core/index.ts'

/** The values of docs/internals/rpc.md, deliberately not imported from the code. */
const FRAME_COST = 64
const STREAM_COST_MAX = 128 * 1024
const STREAM_WINDOW = 256 * 1024
const PREFACE_BYTES = 8
const LENGTH_BYTES = 4
const HEADER_BYTES = 10
/** Bytes at the start of a frame that are inspected. */
const HEAD_BYTES = 64

const NAMES = new Map(Object.entries(FRAMES).map(([name, { type }]) => [type as number, name as FrameName]))

const SAYING: readonly FrameName[] = ['RESULT', 'ERROR', 'MORE', 'DATA', 'END']

/** What crossed, by the name of the frame or of its fault. */
export type Count = (what: string) => void

/**
 * Observes one connection and checks its flow control against the protocol: a side sends only within the credit that it
 * has received, and returns credit only for data that it has received.
 */
export class WireLedger implements LinkWatcher {
  readonly toServer: WireWay
  readonly toClient: WireWay

  /** `called` receives the first argument of every call that is sent. */
  constructor(windowBytes: number, count: Count, called: (id: number) => void) {
    this.toServer = new WireWay('client', windowBytes, count, called)
    this.toClient = new WireWay('server', windowBytes, count, called)
    this.toServer.answers(this.toClient)
    this.toClient.answers(this.toServer)
  }
}

/** Credit of one stream, or of all of a connection. */
interface Account {
  /** Cost of the frames that were sent, and of those that arrived. */
  sent: number
  arrived: number
  /** Credit that the receiver gave, and that of it which arrived. */
  given: number
  got: number
  /** Of the incomplete message. */
  sendingCost: number
  arrivingCost: number
}

function account(): Account {
  return { sent: 0, arrived: 0, given: 0, got: 0, sendingCost: 0, arrivingCost: 0 }
}

class WireWay implements PipeWatcher {
  readonly #sender: 'client' | 'server'
  readonly #windowBytes: number
  readonly #count: Count
  readonly #called: (id: number) => void
  readonly #sent = new FrameCutter((frame) => this.#onSent(frame))
  readonly #arrived = new FrameCutter((frame) => this.#onArrived(frame))
  readonly #whole = account()
  readonly #streams = new Map<number, Account>()
  /** Calls for which the sender has sent its last frame. */
  readonly #over = new Set<number>()
  #opposite: WireWay | undefined

  constructor(sender: 'client' | 'server', windowBytes: number, count: Count, called: (id: number) => void) {
    this.#called = called
    this.#sender = sender
    this.#windowBytes = windowBytes
    this.#count = count
  }

  answers(opposite: WireWay): void {
    this.#opposite = opposite
  }

  /** Bytes of a frame whose rest has not arrived. */
  get partialBytes(): number {
    return this.#arrived.pendingBytes
  }

  sent(bytes: Uint8Array): void {
    this.#sent.add(bytes)
  }

  arrived(bytes: Uint8Array): void {
    this.#arrived.add(bytes)
    const partial = this.#arrived.pendingBytes
    if (partial > 0) this.#count(partial < LENGTH_BYTES ? 'length cut' : 'frame cut')
  }

  #onSent({ name, flags, callId, bodyBytes, head }: CutFrame): void {
    this.#count(`${this.#sender} ${name}`)
    this.#checkLastWord(name, flags, callId)
    if (name === 'GOAWAY') this.#count(`GOAWAY ${head.getUint8(HEADER_BYTES + 4)}`)
    if (name === 'ERROR' && flags !== 0) this.#count(`refused ${errorCode(head)}`)
    if (name === 'CALL') this.#called(firstArgument(head))
    if (name === 'DATA') this.#charge(callId, bodyBytes, flags !== 0)
    if (name === 'CREDIT') this.#opposite!.#give(callId, head.getUint32(HEADER_BYTES))
  }

  /** A side sends no frame for a call that it has ended, except credit that was already in transit. */
  #checkLastWord(name: FrameName, flags: number, callId: number): void {
    if (SAYING.includes(name) && this.#over.has(callId))
      throw new Error(`the ${this.#sender} sent ${name} for call ${callId} after its last word`)
    const last = this.#sender === 'client' ? ['CANCEL', 'END'] : ['END', 'ERROR']
    const whole = this.#sender === 'server' && flags === 0 && (name === 'RESULT' || name === 'MORE')
    if (last.includes(name) || whole) this.#over.add(callId)
  }

  #onArrived({ name, flags, callId, bodyBytes, head }: CutFrame): void {
    if (name === 'CREDIT') this.#opposite!.#account(callId).got += head.getUint32(HEADER_BYTES)
    if (name !== 'DATA') return
    const cost = bodyBytes + FRAME_COST
    this.#whole.arrived += cost
    const stream = this.#account(callId)
    stream.arrived += grown(stream.arrivingCost, cost)
    stream.arrivingCost = flags === 0 ? 0 : stream.arrivingCost + cost
  }

  #charge(callId: number, bytes: number, more: boolean): void {
    const cost = bytes + FRAME_COST
    this.#whole.sent += cost
    const stream = this.#account(callId)
    stream.sent += grown(stream.sendingCost, cost)
    stream.sendingCost = more ? stream.sendingCost + cost : 0
    this.#check(this.#whole, this.#windowBytes, 'the connection')
    this.#check(stream, this.#sender === 'server' ? STREAM_WINDOW : 0, `stream ${callId}`)
  }

  /** The receiver of this direction returns credit. */
  #give(callId: number, bytes: number): void {
    const it = this.#account(callId)
    it.given += bytes
    const initial = callId !== 0 && this.#sender === 'client' ? STREAM_WINDOW : 0
    if (it.given > it.arrived + initial)
      throw new Error(
        `${it.given} bytes of credit were given for ${it.arrived} that arrived (call ${callId})`,
      )
  }

  #check({ sent, got }: Account, initial: number, what: string): void {
    if (sent > initial + got)
      throw new Error(`the ${this.#sender} sent ${sent} bytes on ${what} with a credit of ${initial + got}`)
    if (sent === initial + got || sent + STREAM_COST_MAX > initial + got)
      this.#count(what === 'the connection' ? 'credit of a connection low' : 'credit of a stream low')
  }

  #account(callId: number): Account {
    if (callId === 0) return this.#whole
    const stream = this.#streams.get(callId) ?? account()
    this.#streams.set(callId, stream)
    return stream
  }
}

/** What another frame of a message costs its stream. */
function grown(before: number, by: number): number {
  return Math.min(before + by, STREAM_COST_MAX) - Math.min(before, STREAM_COST_MAX)
}

/** What is known of a frame that is whole. */
interface CutFrame {
  readonly name: FrameName
  readonly flags: number
  readonly callId: number
  readonly bodyBytes: number
  /** Its first bytes. */
  readonly head: DataView
}

/** Of a list in MessagePack whose first item is a small number; NaN where the arguments come later. */
function firstArgument(head: DataView): number {
  const start = HEADER_BYTES + 9 + head.getUint16(HEADER_BYTES + 7)
  return start + 1 < HEAD_BYTES && head.getUint8(start) === 0x92 ? head.getUint8(start + 1) : Number.NaN
}

/** `text8` behind the time of the handler and the outcome. */
function errorCode(head: DataView): string {
  const start = HEADER_BYTES + 5
  return Buffer.from(head.buffer, start + 1, head.getUint8(start)).toString('latin1')
}

/** Finds the frames in a stream of bytes, whatever pieces it comes in. */
class FrameCutter {
  readonly #take: (frame: CutFrame) => void
  readonly #head = new Uint8Array(HEAD_BYTES)
  readonly #view = new DataView(this.#head.buffer)
  #have = 0
  /** Of the frame at hand; 0 while its length is not there. */
  #total = 0
  #prefaceSeen = false

  constructor(take: (frame: CutFrame) => void) {
    this.#take = take
  }

  /** Bytes of the frame at hand. */
  get pendingBytes(): number {
    return this.#have
  }

  add(piece: Uint8Array): void {
    for (let at = 0; at < piece.length; ) {
      const wanted = this.#total === 0 ? LENGTH_BYTES : this.#total
      const part = piece.subarray(at, at + wanted - this.#have)
      if (this.#have < HEAD_BYTES) this.#head.set(part.subarray(0, HEAD_BYTES - this.#have), this.#have)
      this.#have += part.length
      at += part.length
      if (this.#have < wanted) return
      if (this.#total > 0) this.#whole()
      else this.#total = this.#prefaceSeen ? LENGTH_BYTES + this.#view.getUint32(0) : PREFACE_BYTES
    }
  }

  #whole(): void {
    const view = this.#view
    if (this.#prefaceSeen) {
      const name = NAMES.get(view.getUint8(4))
      if (name === undefined) throw new Error(`a frame of type ${view.getUint8(4)} crossed`)
      const bodyBytes = this.#total - HEADER_BYTES
      this.#take({ name, flags: view.getUint8(5), callId: view.getUint32(6), bodyBytes, head: view })
    }
    this.#prefaceSeen = true
    this.#have = 0
    this.#total = 0
  }
}
