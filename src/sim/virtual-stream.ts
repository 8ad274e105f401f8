import type { ByteStream, StreamEvent } from '../base/index.ts'
import type { VirtualWay, WayReader } from './virtual-way.ts'

type Listener = (value: never) => void

/** One end of a virtual connection, which behaves as a socket of Node does. */
export class VirtualStream implements ByteStream, WayReader {
  readonly remoteAddress: string
  readonly remotePort: number
  allowHalfOpen = false
  bytesRead = 0
  /** Times that its owner stopped reading. */
  pauses = 0
  readonly #listeners = new Map<string, Listener[]>()
  #out: VirtualWay | undefined
  #in: VirtualWay | undefined
  #reading = false
  #paused = false
  #peerEnded = false
  #ended = false
  #destroyed = false
  #closed = false

  constructor(remoteAddress: string, remotePort: number) {
    this.remoteAddress = remoteAddress
    this.remotePort = remotePort
  }

  /** The peer was reached. */
  open(out: VirtualWay, incoming: VirtualWay): void {
    this.#out = out
    this.#in = incoming
    incoming.readBy(this)
    this.#emit('connect')
  }

  get destroyed(): boolean {
    return this.#destroyed
  }

  get closed(): boolean {
    return this.#closed
  }

  get writableLength(): number {
    return this.#out?.heldBytes ?? 0
  }

  get reading(): boolean {
    return this.#reading && !this.#paused && !this.#destroyed
  }

  setNoDelay(): void {}

  write(bytes: Uint8Array, taken: () => void): void {
    if (!this.#destroyed && !this.#ended) this.#out?.write(bytes, taken)
  }

  end(): void {
    if (this.#destroyed || this.#ended) return
    this.#ended = true
    this.#out?.end(() => this.#closeIfOver())
  }

  destroy(): void {
    if (this.#destroyed) return
    this.#destroyed = true
    const out = this.#out
    // As TCP: who closes with bytes unread, or gets more of them, resets.
    out?.abandon(this.#in?.discard(() => out.reset()) === true)
    later(() => {
      this.#closed = true
      this.#emit('close')
    })
  }

  pause(): void {
    this.pauses++
    this.#paused = true
  }

  resume(): void {
    this.#reading = true
    this.#paused = false
    this.#in?.deliver()
  }

  on(event: string, listener: Listener): void {
    this.#listeners.set(event, [...(this.#listeners.get(event) ?? []), listener])
    if (event !== 'data') return
    this.#reading = true
    this.#in?.deliver()
  }

  once(event: StreamEvent, listener: () => void): void {
    const first = (): void => {
      this.off(event, first)
      listener()
    }
    this.on(event, first)
  }

  off(event: string, listener: Listener): void {
    const others = (this.#listeners.get(event) ?? []).filter((other) => other !== listener)
    this.#listeners.set(event, others)
  }

  /** Bytes of the peer; they are worth nothing once the listeners have returned. */
  data(chunk: Uint8Array): void {
    this.bytesRead += chunk.length
    this.#emit('data', chunk)
    chunk.fill(SCRIBBLE)
  }

  peerEnded(): void {
    if (this.#destroyed) return
    this.#peerEnded = true
    this.#emit('end')
    if (!this.allowHalfOpen) this.end()
    this.#closeIfOver()
  }

  /** The way is broken, or was never there. */
  broken(code: string): void {
    if (this.#destroyed) return
    this.#emit('error', Object.assign(new Error(`virtual ${code}`), { code }))
    this.destroy()
  }

  #closeIfOver(): void {
    if (this.#ended && this.#peerEnded && this.#out?.heldBytes === 0) this.destroy()
  }

  #emit(event: string, value?: unknown): void {
    for (const listener of this.#listeners.get(event) ?? []) listener(value as never)
  }
}

/** Whoever keeps a part of a chunk instead of a copy finds this in it. */
const SCRIBBLE = 0xa5

/** Not before the caller has returned, as Node does. */
export function later(action: () => void): void {
  void Promise.resolve().then(action)
}
