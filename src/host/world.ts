import { randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { ByteStream, Clock, Random, Timer, Timers } from '../base/index.ts'
import type { Address } from './address.ts'
import { checkNodeVersion } from './node-version.ts'

// Everything that runs on Node comes past here, before it meets what an old one does not have.
checkNodeVersion(process.versions.node)

/** What a connection takes from its surroundings; simulations give their own. */
export interface ConnectionWorld {
  readonly clock: Clock
  /** For upkeep: what waits for these keeps no process alive. */
  readonly upkeep: Timers
}

/** What whoever dials takes from its surroundings. */
export interface DialWorld extends ConnectionWorld {
  /** Begins to connect; the stream says `connect`, or `error` and `close`. */
  connect(address: Address): ByteStream
}

/** The longest delay that setTimeout takes; longer ones are set again. */
const DELAY_MS_MAX = 2 ** 31 - 1

export const nodeClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
}

/** setTimeout may fire more than a millisecond early by the monotonic clock; these never do. */
export const nodeTimers: Timers = { after: (delayMs, action) => set(delayMs, action, true) }

/** The same, but they keep no process alive. */
export const nodeUpkeep: Timers = { after: (delayMs, action) => set(delayMs, action, false) }

/** The process does not end for want of work until what this returns is called. */
export function keepAlive(): () => void {
  const timer = setInterval(() => undefined, 3_600_000)
  return () => clearInterval(timer)
}

/** Randomness of the operating system: every split is independent by itself. */
export const nodeRandom: Random = {
  uint32: () => randomBytes(4).readUInt32BE(0),
  split: () => nodeRandom,
}

export const nodeDialWorld: DialWorld = {
  clock: nodeClock,
  upkeep: nodeUpkeep,
  connect: ({ host, port }) => connect({ host, port, noDelay: true }),
}

function set(delayMs: number, action: () => void, keepsAlive: boolean): Timer {
  const dueMs = performance.now() + delayMs
  let timer: NodeJS.Timeout
  const arm = (leftMs: number): void => {
    timer = setTimeout(fire, Math.min(Math.ceil(leftMs), DELAY_MS_MAX))
    if (!keepsAlive) timer.unref()
  }
  const fire = (): void => {
    const leftMs = dueMs - performance.now()
    if (leftMs > 0) arm(leftMs)
    else action()
  }
  arm(delayMs)
  return { cancel: () => clearTimeout(timer) }
}
