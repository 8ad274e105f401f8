import { randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { ByteStream, Clock, Random, TaskWorld, Timer, Timers } from '../base/index.ts'
import { TIMER_MS_MAX } from '../base/index.ts'
import type { Address } from './address.ts'
import { checkNodeVersion } from './node-version.ts'

// All code that runs on Node loads this module, so the check precedes any use of an API that an old version lacks.
checkNodeVersion(process.versions.node)

/** The environment of a connection. Simulations pass their own. */
export interface ConnectionWorld {
  readonly clock: Clock
  /** Timers that do not keep the process alive. */
  readonly upkeep: Timers
}

/** The environment of a client that opens connections. */
export interface DialWorld extends ConnectionWorld {
  /** Starts connecting. The stream emits `connect`, or `error` and `close`. */
  connect(address: Address): ByteStream
}

export const nodeClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
}

/** Timers that never fire early by the monotonic clock, as `setTimeout` can, and that accept any delay. */
export const nodeTimers: Timers = { after: (delayMs, action) => set(delayMs, action, true) }

/** Like `nodeTimers`, but they do not keep the process alive. */
export const nodeUnrefTimers: Timers = { after: (delayMs, action) => set(delayMs, action, false) }

/** Keeps the process alive until the returned function is called. */
export function keepAlive(): () => void {
  const timer = setInterval(() => undefined, 3_600_000)
  return () => clearInterval(timer)
}

/** Randomness of the operating system: every split is independent by itself. */
export const nodeRandom: Random = {
  uint32: () => randomBytes(4).readUInt32BE(0),
  split: () => nodeRandom,
}

/** The environment of a background task that does not keep the process alive between its runs. */
export const nodeTaskWorld: TaskWorld = { clock: nodeClock, timers: nodeUnrefTimers, random: nodeRandom }

export const nodeDialWorld: DialWorld = {
  clock: nodeClock,
  upkeep: nodeUnrefTimers,
  connect: ({ host, port }) => connect({ host, port, noDelay: true }),
}

function set(delayMs: number, action: () => void, keepsAlive: boolean): Timer {
  const dueMs = performance.now() + delayMs
  let timer: NodeJS.Timeout
  let immediate: NodeJS.Immediate | undefined
  const arm = (leftMs: number): void => {
    timer = setTimeout(fire, Math.min(Math.ceil(leftMs), TIMER_MS_MAX))
    if (!keepsAlive) timer.unref()
  }
  const fire = (): void => {
    const leftMs = dueMs - performance.now()
    if (leftMs > 0) arm(leftMs)
    // The event loop runs due timers before it reads the sockets, and immediates after it.
    else immediate = setImmediate(action)
  }
  arm(delayMs)
  return {
    cancel() {
      clearTimeout(timer)
      clearImmediate(immediate)
    },
  }
}
