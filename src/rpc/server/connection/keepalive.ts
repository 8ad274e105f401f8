import { randomBytes } from 'node:crypto'
import type { Timer } from '../../../base/index.ts'
import type { Connection } from '../../../host/index.ts'
import { encodeFrame, rpcError } from '../../core/index.ts'
import type { RpcWorld } from '../../world.ts'
import type { ResolvedKeepaliveOptions } from './connection-limits.ts'

/** Part of its age by which a connection retires earlier or later: not all that were made together at once. */
const JITTER = 0.1

/** Looks after one admitted connection: asks a silent client for a sign of life, and retires it when it is old. */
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
      this.#retirement = world.upkeep.after(ageMs * jitter, retire)
    }
    if (keepaliveMs > 0) this.#checkIn(keepaliveMs)
  }

  stop(): void {
    this.#retirement?.cancel()
    this.#check?.cancel()
  }

  #checkIn(delayMs: number): void {
    this.#check = this.#world.upkeep.after(Math.max(1, delayMs), () => this.#ping())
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
    // Judged after a poll: where this process was late, the answer may lie unread.
    const check = (): void => void setImmediate(() => this.#checkPong(nowMs))
    this.#check = this.#world.upkeep.after(keepaliveTimeoutMs, check)
  }

  #checkPong(pingedMs: number): void {
    const { keepaliveMs, keepaliveTimeoutMs } = this.#limits
    if (this.#connection.closed) return
    // Who does not read what it is sent is not read from either: that has a time limit of its own.
    if (this.#connection.statistics.lastReceivedMs >= pingedMs || this.#connection.choked)
      this.#checkIn(keepaliveMs)
    else
      this.#connection.destroy(
        rpcError(
          'RPC_CONNECTION_LOST',
          `${this.#connection.remoteAddress} gave no sign of life for ${keepaliveTimeoutMs} ms`,
        ),
      )
  }
}
