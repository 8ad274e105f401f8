import type { ByteStream, StreamEvent } from '../../src/platform/base/index.ts'
import { later } from './later.ts'
import type { PipeReader, VirtualPipe } from './virtual-pipe.ts'

type Listener = (value: never) => void

/** One end of a virtual connection, which behaves like a Node socket. */
export class VirtualStream implements ByteStream, PipeReader {
  readonly remoteAddress: string
  readonly remotePort: number
  allowHalfOpen = false
  bytesRead = 0
  /** Number of calls to `pause`. */
  pauses = 0
  readonly #listeners = new Map<string, Listener[]>()
  #out: VirtualPipe | undefined
  #in: VirtualPipe | undefined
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

  /** Completes the connection. */
  open(out: VirtualPipe, incoming: VirtualPipe): void {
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
    this.#out?.end(() => this.#closeIfFinished())
  }

  destroy(): void {
    if (this.#destroyed) return
    this.#destroyed = true
    const out = this.#out
    // As in TCP, closing with unread data, or receiving data afterwards, resets the connection.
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

  /** Delivers a chunk, and overwrites it once the listeners have returned. */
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
    this.#closeIfFinished()
  }

  /** Fails the stream with a socket error code. */
  broken(code: string): void {
    if (this.#destroyed) return
    this.#emit('error', Object.assign(new Error(`virtual ${code}`), { code }))
    this.destroy()
  }

  #closeIfFinished(): void {
    if (this.#ended && this.#peerEnded && this.#out?.heldBytes === 0) this.destroy()
  }

  #emit(event: string, value?: unknown): void {
    for (const listener of this.#listeners.get(event) ?? []) listener(value as never)
  }
}

/** Fill byte that exposes code which keeps a chunk without copying it. */
const SCRIBBLE = 0xa5
