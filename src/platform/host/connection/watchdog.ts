import type { Timer } from '../../base/index.ts'
import type { ConnectionLimit, HostErrorCode } from '../errors.ts'
import type { ConnectionWorld } from '../world.ts'

/**
 * Number of checks in each timeout period. A timeout may fire late by a quarter of its length, plus an eighth of that.
 */
const CHECKS_PER_LIMIT = 4
/**
 * Checks are aligned to this many points in an interval, so that thousands of idle connections cause only a few
 * wake-ups.
 */
const MOMENTS = 8
/**
 * Most poll phases for which an expired timeout waits while input keeps arriving: enough to empty the kernel's buffers.
 */
const GRACE_POLLS = 8

/** The counters of a connection that the watchdog samples. */
export interface Vitals {
  readonly bytesReceived: number
  readonly framesReceived: number
  /** A frame was begun and its rest is missing. */
  readonly awaitingFrame: boolean
  /** True while this side does not read, which is not counted against the peer. */
  readonly readingPaused: boolean
  readonly takenBytes: number
  readonly unsentBytes: number
}

const NOTHING_YET: Vitals = {
  bytesReceived: 0,
  framesReceived: 0,
  awaitingFrame: false,
  readingPaused: false,
  takenBytes: 0,
  unsentBytes: 0,
}

/** Milliseconds; 0 switches a limit off. */
export interface TimeLimits {
  readonly handshakeTimeoutMs: number
  readonly partialFrameTimeoutMs: number
  readonly unsentTimeoutMs: number
  readonly idleTimeoutMs: number
}

interface Limit {
  readonly code: HostErrorCode
  limitMs: number
  elapsedMs: number
  /** True if two samples show no progress of the kind that this timeout waits for. */
  readonly waits: (now: Vitals, before: Vitals) => boolean
}

/**
 * Enforces all timeouts of one connection with one timer. It counts only time in which this process was running, and
 * lets the event loop read pending input before a timeout fires, so that a stall of this process does not disconnect
 * its peers.
 */
export class Watchdog {
  readonly #world: ConnectionWorld
  readonly #sample: () => Vitals
  readonly #expired: (code: HostErrorCode, limitMs: number) => void
  readonly #quiet: () => void
  #limits: Limit[]
  #before: Vitals
  #lastCheckMs = 0
  #intervalMs = 0
  #timer: Timer | undefined
  #stopped = false

  /** `quiet` is called when nothing was received or sent between two samples. */
  constructor(
    world: ConnectionWorld,
    limits: TimeLimits,
    sample: () => Vitals,
    expired: (code: HostErrorCode, limitMs: number) => void,
    quiet: () => void = () => {},
  ) {
    this.#world = world
    this.#sample = sample
    this.#expired = expired
    this.#quiet = quiet
    this.#limits = limitsOf(limits)
    this.#before = sample()
    this.#arm()
  }

  /** Creates a watchdog with only the handshake timeout. */
  static ofHandshake(
    world: ConnectionWorld,
    limitMs: number,
    bytesReceived: () => number,
    expired: () => void,
  ): Watchdog {
    const limits = {
      handshakeTimeoutMs: limitMs,
      partialFrameTimeoutMs: 0,
      unsentTimeoutMs: 0,
      idleTimeoutMs: 0,
    }
    const sample = (): Vitals => ({ ...NOTHING_YET, bytesReceived: bytesReceived() })
    return new Watchdog(world, limits, sample, expired)
  }

  /** Ends the handshake timeout, and optionally sets a new idle timeout. */
  established(idleTimeoutMs?: number): void {
    this.#limits = this.#limits.filter((limit) => limit.code !== 'HOST_HANDSHAKE_TIMEOUT')
    const idle = this.#limits.find((limit) => limit.code === 'HOST_IDLE')
    if (idle && idleTimeoutMs !== undefined) {
      idle.limitMs = idleTimeoutMs
      // Idle time before the timeout was set does not count.
      idle.elapsedMs = 0
    }
    this.#arm()
  }

  /** Keeps only the slow-reader timeout, for a connection that is ending. */
  ending(): void {
    this.#limits = this.#limits.filter((limit) => limit.code === 'HOST_SLOW_READER')
    this.#arm()
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
  }

  #arm(): void {
    this.#timer?.cancel()
    const limitsMs = this.#limits.map((limit) => limit.limitMs).filter((limitMs) => limitMs > 0)
    if (this.#stopped || limitsMs.length === 0) return
    this.#intervalMs = Math.max(1, Math.ceil(Math.min(...limitsMs) / CHECKS_PER_LIMIT))
    this.#lastCheckMs = this.#world.clock.monotonicMs()
    this.#wait()
  }

  #wait(): void {
    const apartMs = this.#intervalMs / MOMENTS
    const dueMs = Math.ceil((this.#lastCheckMs + this.#intervalMs) / apartMs) * apartMs
    this.#timer = this.#world.unrefTimers.after(Math.ceil(dueMs - this.#lastCheckMs), () => this.#check())
  }

  #check(): void {
    const nowMs = this.#world.clock.monotonicMs()
    const passedMs = nowMs - this.#lastCheckMs
    this.#lastCheckMs = nowMs
    // If this process was stalled, count only one interval against the peer.
    this.#observe(passedMs > 2 * this.#intervalMs ? this.#intervalMs : passedMs)
    if (this.#overdue() === undefined) this.#wait()
    else setImmediate(() => this.#decide(GRACE_POLLS))
  }

  /** Decides after a poll phase, when pending input has been read. */
  #decide(pollsLeft: number): void {
    if (this.#stopped) return
    const received = this.#before.bytesReceived
    this.#observe(0)
    const overdue = this.#overdue()
    if (overdue === undefined) this.#arm()
    else if (this.#before.bytesReceived !== received && pollsLeft > 0)
      setImmediate(() => this.#decide(pollsLeft - 1))
    else this.#expired(overdue.code, overdue.limitMs)
  }

  #observe(passedMs: number): void {
    const now = this.#sample()
    const before = this.#before
    for (const limit of this.#limits)
      limit.elapsedMs = limit.waits(now, before) ? limit.elapsedMs + passedMs : 0
    this.#before = now
    if (now.bytesReceived === before.bytesReceived && now.takenBytes === before.takenBytes) this.#quiet()
  }

  #overdue(): Limit | undefined {
    return this.#limits.find((limit) => limit.limitMs > 0 && limit.elapsedMs >= limit.limitMs)
  }
}

/** The option behind each timeout. The idle timeout has none, because a protocol may have negotiated it. */
export const TIMEOUT_OPTIONS: Readonly<Partial<Record<HostErrorCode, ConnectionLimit>>> = {
  HOST_HANDSHAKE_TIMEOUT: 'handshakeTimeoutMs',
  HOST_FRAME_STALLED: 'partialFrameTimeoutMs',
  HOST_SLOW_READER: 'unsentTimeoutMs',
}

/** Describes an expired timeout, for the error message. */
export function describeExpiry(code: HostErrorCode, limitMs: number): string {
  if (code === 'HOST_HANDSHAKE_TIMEOUT') return `no handshake within ${limitMs} ms (handshakeTimeoutMs)`
  if (code === 'HOST_FRAME_STALLED')
    return `a frame was begun and not completed within ${limitMs} ms (partialFrameTimeoutMs)`
  if (code === 'HOST_SLOW_READER')
    return `took nothing of what it was sent for ${limitMs} ms (unsentTimeoutMs)`
  return `nothing received for ${limitMs} ms`
}

function limitsOf(limits: TimeLimits): Limit[] {
  const limit = (code: HostErrorCode, limitMs: number, waits: Limit['waits']): Limit => ({
    code,
    limitMs,
    elapsedMs: 0,
    waits,
  })
  return [
    limit('HOST_HANDSHAKE_TIMEOUT', limits.handshakeTimeoutMs, () => true),
    limit(
      'HOST_FRAME_STALLED',
      limits.partialFrameTimeoutMs,
      (now, before) =>
        now.awaitingFrame && now.framesReceived === before.framesReceived && !now.readingPaused,
    ),
    limit(
      'HOST_SLOW_READER',
      limits.unsentTimeoutMs,
      (now, before) => now.unsentBytes > 0 && now.takenBytes === before.takenBytes,
    ),
    limit(
      'HOST_IDLE',
      limits.idleTimeoutMs,
      (now, before) => now.bytesReceived === before.bytesReceived && !now.readingPaused,
    ),
  ]
}
