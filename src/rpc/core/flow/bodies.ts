import { rpcError } from '../errors/errors.ts'
import { Assembly } from './assembly.ts'

/** A complete body in its wire form. */
export interface Body {
  readonly bytes: Uint8Array
  readonly compressed: boolean
}

interface Unfinished {
  readonly assembly: Assembly
  /** Undefined before the first fragment. */
  compressed: boolean | undefined
}

/**
 * Reassembles the requests or results of one connection that arrive in MORE frames. The sender starts a body only if
 * all of it fits within the limit, so every started body can complete.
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

  /** True if no body is incomplete. */
  get empty(): boolean {
    return this.#unfinished.size === 0
  }

  /** Total size of the incomplete bodies, in bytes. */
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

  /** Adds a fragment, and returns the body if it was the last. Throws `RPC_PROTOCOL_VIOLATION`. */
  add(callId: number, piece: Uint8Array, fragment: boolean, compressed = false): Body | undefined {
    const unfinished = this.#unfinished.get(callId)
    if (unfinished === undefined)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `MORE for call ${callId}, whose body is already complete`)
    unfinished.compressed ??= compressed
    if (unfinished.compressed !== compressed)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `the body of call ${callId} mixes compressed and uncompressed fragments`,
      )
    this.#add(unfinished.assembly, piece)
    if (fragment) return undefined
    this.drop(callId)
    return { bytes: unfinished.assembly.take(), compressed }
  }

  /** Discards the incomplete body of a call. */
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
