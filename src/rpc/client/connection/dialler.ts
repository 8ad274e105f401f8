import { type FenbuError, isFenbuError, type Timer } from '../../../base/index.ts'
import { outsideCalls } from '../../call-context.ts'
import { type RpcErrorCode, rpcError } from '../../core/index.ts'
import type { ChannelWorld } from './channel-world.ts'
import type { Reached, Route } from './route.ts'

/** First pause before connecting again, ms; each failure doubles it, and half of it is random. */
const RECONNECT_MS_MIN = 50
const RECONNECT_MS_MAX = 5_000

/** What a dialler tells its channel. */
export interface DiallerOwner {
  /** There is a connection; the owner says `succeeded` or `failed` when its handshake is over. */
  onConnection(reached: Reached): void
  /** No connection, or no handshake on it. */
  onUnreachable(error: FenbuError): void
  /** A pause is over: dial if anyone still wants to. */
  onBackoffElapsed(): void
}

/** Makes connections to one address: one at a time, and with growing pauses while it fails. */
export class Dialler {
  readonly #route: Route
  readonly #world: ChannelWorld
  readonly #owner: DiallerOwner
  readonly #abort = new AbortController()
  #dialling = false
  #failures = 0
  #backoff: Timer | undefined
  #lastFailure: { readonly error: FenbuError; readonly atMs: number } | undefined

  constructor(route: Route, world: ChannelWorld, owner: DiallerOwner) {
    this.#route = route
    this.#world = world
    this.#owner = owner
  }

  get state(): 'idle' | 'connecting' | 'waiting' {
    if (this.#dialling) return 'connecting'
    return this.#backoff === undefined ? 'idle' : 'waiting'
  }

  /** Connects, unless it does already, pauses, or was closed. */
  dial(): void {
    if (this.#dialling || this.#backoff !== undefined || this.#abort.signal.aborted) return
    this.#dialling = true
    // A socket keeps the context that it was made in: the handler that happens to call first must not be it.
    outsideCalls(() => this.#route.connect(this.#abort.signal)).then(
      (reached) => this.#owner.onConnection(reached),
      (error: unknown) => this.failed(error),
    )
  }

  succeeded(): void {
    this.#dialling = false
    this.#failures = 0
    this.#lastFailure = undefined
  }

  failed(cause: unknown): void {
    this.#dialling = false
    if (this.#abort.signal.aborted) return
    const error = unreachable(this.#route.address, cause)
    this.#lastFailure = { error, atMs: this.#world.clock.monotonicMs() }
    this.backOff()
    this.#owner.onUnreachable(error)
  }

  /** Tells the owner after a pause. It keeps no process alive: calls that wait do that by their deadlines. */
  backOff(): void {
    if (this.#backoff !== undefined || this.#abort.signal.aborted) return
    const lengthMs = Math.min(RECONNECT_MS_MIN * 2 ** this.#failures, RECONNECT_MS_MAX)
    this.#failures++
    const delayMs = lengthMs / 2 + (this.#world.random() / 0x1_0000_0000) * (lengthMs / 2)
    outsideCalls(() => {
      this.#backoff = this.#world.upkeep.after(delayMs, () => {
        this.#backoff = undefined
        this.#owner.onBackoffElapsed()
      })
    })
  }

  /**
   * A call is waiting: ends the pause. If the last attempt failed only a moment ago, its error is returned instead,
   * so that the call looks elsewhere at once.
   */
  skipBackoff(): FenbuError | undefined {
    if (this.#backoff === undefined) return undefined
    const failure = this.#lastFailure
    if (failure && this.#world.clock.monotonicMs() - failure.atMs < RECONNECT_MS_MIN) return failure.error
    this.#backoff?.cancel()
    this.#backoff = undefined
    return undefined
  }

  close(reason: FenbuError): void {
    this.#backoff?.cancel()
    this.#backoff = undefined
    this.#abort.abort(reason)
  }
}

/** Disagreements: connecting again does not help. */
const PERMANENT_FAILURES: readonly RpcErrorCode[] = [
  'RPC_VERSION_MISMATCH',
  'RPC_CODEC_MISMATCH',
  'RPC_UNAUTHENTICATED',
]

function unreachable(name: string, cause: unknown): FenbuError {
  if (isFenbuError<RpcErrorCode>(cause) && PERMANENT_FAILURES.includes(cause.code))
    return rpcError(cause.code, `${name}: ${cause.message}`, { cause, outcome: 'not-executed' })
  const why = cause instanceof Error ? cause.message : String(cause)
  return rpcError('RPC_UNREACHABLE', `no connection to ${name}: ${why}`, { cause })
}
