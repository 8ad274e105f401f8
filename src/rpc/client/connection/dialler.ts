import { runDetached } from '../../../platform/async-context/index.ts'
import {
  backoffMs,
  errorMessage,
  type FenbuError,
  isFenbuError,
  type Timer,
} from '../../../platform/base/index.ts'
import { type RpcErrorCode, rpcError } from '../../core/index.ts'
import type { ChannelWorld } from './channel-world.ts'
import type { Reached, Route } from './route.ts'

/** Initial reconnect backoff, in ms. It doubles with each failure, and half of it is jitter. */
const RECONNECT_MS_MIN = 50
const RECONNECT_MS_MAX = 5_000

/** The events that a dialler reports to its channel. */
export interface DiallerOwner {
  /** A connection is open. The owner calls `succeeded` or `failed` when the handshake ends. */
  onConnection(reached: Reached): void
  /** Connecting or the handshake failed. */
  onUnreachable(error: FenbuError): void
  /** The backoff has elapsed. The owner dials again if it still needs a connection. */
  onBackoffElapsed(): void
}

/** Connects to one address, one attempt at a time, with exponential backoff after failures. */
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

  /** Connects, unless it is already connecting, backing off or closed. */
  dial(): void {
    if (this.#dialling || this.#backoff !== undefined || this.#abort.signal.aborted) return
    this.#dialling = true
    // The connection outlives the call that happens to need it first.
    runDetached(() =>
      this.#route.connect(this.#abort.signal).then(
        (reached) => this.#owner.onConnection(reached),
        (error: unknown) => this.failed(error),
      ),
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

  /**
   * Notifies the owner after the backoff. The timer is unref'd: the deadlines of queued calls keep the process alive.
   */
  backOff(): void {
    if (this.#backoff !== undefined || this.#abort.signal.aborted) return
    const jitter = 1 - this.#world.random() / 2 ** 32
    const delayMs = backoffMs(RECONNECT_MS_MIN, RECONNECT_MS_MAX, this.#failures++, jitter)
    this.#backoff = this.#world.unrefTimers.after(delayMs, () => {
      this.#backoff = undefined
      this.#owner.onBackoffElapsed()
    })
  }

  /**
   * Ends the backoff because a call is waiting. If the last connect failed a moment ago, returns its error instead, so
   * that the call tries another instance at once.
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

/** Handshake failures that keep their own code, because reconnecting does not help. */
const PERMANENT_FAILURES: readonly RpcErrorCode[] = [
  'RPC_VERSION_MISMATCH',
  'RPC_CODEC_MISMATCH',
  'RPC_UNAUTHENTICATED',
]

function unreachable(name: string, cause: unknown): FenbuError {
  if (isFenbuError<RpcErrorCode>(cause) && PERMANENT_FAILURES.includes(cause.code))
    return rpcError(cause.code, `${name}: ${cause.message}`, { cause, outcome: 'not-executed' })
  const why = errorMessage(cause)
  return rpcError('RPC_UNREACHABLE', `no connection to ${name}: ${why}`, { cause })
}
