import { rpcError } from '../errors/errors.ts'
import { Assembly } from './assembly.ts'

/** A body that arrived whole, as it crossed. */
export interface Body {
  readonly bytes: Uint8Array
  readonly compressed: boolean
}

interface Unfinished {
  readonly assembly: Assembly
  /** Undefined before the first piece. */
  compressed: boolean | undefined
}

/**
 * Requests and results of one connection that arrive in MORE frames. Their sender begins one only if all of it fits
 * into the bound, so that what is begun can always end.
 */
export class Bodies {
  readonly #unfinished = new Map<number, Unfinished>()
  readonly #maxMessageBytes: number
  readonly #maxBytes: number
  #bytes = 0

  constructor(maxMessageBytes: number, maxBytes: number) {
    this.#maxMessageBytes = maxMessageBytes
    this.#maxBytes = maxBytes
  }

  /** None is under way. */
  get empty(): boolean {
    return this.#unfinished.size === 0
  }

  /** Bytes of all that are not whole. */
  get bytes(): number {
    return this.#bytes
  }

  has(callId: number): boolean {
    return this.#unfinished.has(callId)
  }

  begin(callId: number, first: Uint8Array): void {
    const assembly = new Assembly(this.#maxMessageBytes)
    this.#unfinished.set(callId, { assembly, compressed: first.length > 0 ? false : undefined })
    this.#add(assembly, first)
  }

  /** The next piece; returns the whole if it was the last. Throws `RPC_PROTOCOL_VIOLATION`. */
  add(callId: number, piece: Uint8Array, fragment: boolean, compressed = false): Body | undefined {
    const unfinished = this.#unfinished.get(callId)
    if (unfinished === undefined)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `MORE for call ${callId}, which is whole`)
    unfinished.compressed ??= compressed
    if (unfinished.compressed !== compressed)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `a body of call ${callId} of which only some is compressed`)
    this.#add(unfinished.assembly, piece)
    if (fragment) return undefined
    this.drop(callId)
    return { bytes: unfinished.assembly.take(), compressed }
  }

  /** Nobody waits for it any more. */
  drop(callId: number): void {
    const unfinished = this.#unfinished.get(callId)
    if (unfinished === undefined) return
    this.#unfinished.delete(callId)
    this.#bytes -= unfinished.assembly.length
  }

  #add(assembly: Assembly, piece: Uint8Array): void {
    if (this.#bytes + piece.length > this.#maxBytes)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `unfinished requests or results of ${this.#bytes + piece.length} bytes; at most ${this.#maxBytes}`,
      )
    assembly.add(piece)
    this.#bytes += piece.length
  }
}
