import { randomBytes } from 'node:crypto'
import type { Timer } from '../../../platform/base/index.ts'
import type { Connection } from '../../../platform/host/index.ts'
import { encodeFrame, rpcError } from '../../core/index.ts'
import type { RpcWorld } from '../../world.ts'
import type { ResolvedKeepaliveOptions } from './connection-limits.ts'

/** Relative jitter of the maximum age, so that connections opened together do not retire together. */
const JITTER = 0.1

/** Monitors one established connection: pings an idle client, and retires the connection at its maximum age. */
export class Keepalive {
  readonly #world: RpcWorld
  readonly #connection: Connection
  readonly #limits: ResolvedKeepaliveOptions
  #retirement: Timer | undefined
  #check: Timer | undefined

  constructor(world: RpcWorld, connection: Connection, limits: ResolvedKeepaliveOptions, retire: () => void) {
    this.#world = world
    this.#connection = connection
    this.#limits = limits
    const { maxConnectionAgeMs: ageMs, keepaliveMs } = limits
    if (ageMs > 0) {
      const jitter = 1 - JITTER + 2 * JITTER * (world.random() / 2 ** 32)
      this.#retirement = world.unrefTimers.after(ageMs * jitter, retire)
    }
    if (keepaliveMs > 0) this.#checkIn(keepaliveMs)
  }

  stop(): void {
    this.#retirement?.cancel()
    this.#check?.cancel()
  }

  #checkIn(delayMs: number): void {
    this.#check = this.#world.unrefTimers.after(Math.max(1, delayMs), () => this.#ping())
  }

  #ping(): void {
    const { keepaliveMs, keepaliveTimeoutMs } = this.#limits
    const nowMs = this.#world.clock.monotonicMs()
    const silentMs = nowMs - this.#connection.statistics.lastReceivedMs
    if (silentMs < keepaliveMs) {
      this.#checkIn(keepaliveMs - silentMs)
      return
    }
    encodeFrame(this.#connection.writer, 'PING', 0, 0, { token: randomBytes(8) })
    this.#check = this.#world.unrefTimers.after(keepaliveTimeoutMs, () => this.#checkPong(nowMs))
  }

  #checkPong(pingedMs: number): void {
    const { keepaliveMs, keepaliveTimeoutMs } = this.#limits
    if (this.#connection.closed) return
    // Reading is paused for a client that does not read, so its PONG cannot arrive. That case has its own timeout.
    if (this.#connection.statistics.lastReceivedMs >= pingedMs || this.#connection.choked)
      this.#checkIn(keepaliveMs)
    else
      this.#connection.destroy(
        rpcError(
          'RPC_CONNECTION_LOST',
          `${this.#connection.remoteAddress} was unresponsive for ${keepaliveTimeoutMs} ms`,
        ),
      )
  }
}
