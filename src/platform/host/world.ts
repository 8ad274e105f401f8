import { randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import { performance } from 'node:perf_hooks'
import { runDetached } from '../async-context/index.ts'
import type { ByteStream, Clock, Random, TaskWorld, Timer, Timers } from '../base/index.ts'
import { TIMER_MS_MAX } from '../base/index.ts'
import type { Address } from './address.ts'
import { checkNodeVersion } from './node-version.ts'

// All code that runs on Node loads this module, so the check precedes any use of an API that an old version lacks.
checkNodeVersion(process.versions.node)

/** The environment of a connection. Simulations pass their own. */
export interface ConnectionWorld {
  readonly clock: Clock
  /** Timers that keep neither the process alive nor the async context of the code that sets them. */
  readonly unrefTimers: Timers
}

/** The option `lookup` of `net.connect`. It is declared here, because the declarations must compile without `@types/node`. */
export type LookupFunction = (
  name: string,
  options: { readonly all?: boolean | undefined },
  done: (error: Error | null, found: string | { address: string; family: number }[], family?: number) => void,
) => void

/** The environment of a client that opens connections. */
export interface DialWorld extends ConnectionWorld {
  /** Starts connecting. The stream emits `connect`, or `error` and `close`. */
  connect(address: Address, lookup?: LookupFunction): ByteStream
}

export const nodeClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
}

/** Unlike `setTimeout`, these timers fire after pending input, never early by the monotonic clock, and accept any delay. */
export const nodeTimers: Timers = {
  after: (delayMs, action) => new NodeTimer(delayMs, action, true),
  detach: runDetached,
}

/** Like `nodeTimers`, but they do not keep the process alive. */
export const nodeUnrefTimers: Timers = {
  after: (delayMs, action) => new NodeTimer(delayMs, action, false),
  detach: runDetached,
}

/** Number of parts of a delay of `peerTimers`. */
const PARTS = 4

/**
 * Timers for the timeout of a request to a peer. They wait in four parts, so a pause of this process uses up at most one.
 * Reading pending input is not enough: the request may not have left yet, or may need another round trip.
 */
export const peerTimers: Timers = {
  after(delayMs, action) {
    const wait = (parts: number): Timer =>
      nodeTimers.after(delayMs / PARTS, () => {
        if (parts === 1) action()
        else timer = wait(parts - 1)
      })
    let timer = wait(PARTS)
    return { cancel: () => timer.cancel() }
  },
}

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
  unrefTimers: {
    after: (delayMs, action) => runDetached(() => nodeUnrefTimers.after(delayMs, action)),
    detach: runDetached,
  },
  connect: ({ host, port }, lookup) => connect({ host, port, lookup, noDelay: true }),
}

class NodeTimer implements Timer {
  readonly #dueMs: number
  readonly #action: () => void
  readonly #keepsAlive: boolean
  #timeout: NodeJS.Timeout
  #isCancelled = false

  constructor(delayMs: number, action: () => void, keepsAlive: boolean) {
    this.#dueMs = performance.now() + delayMs
    this.#action = action
    this.#keepsAlive = keepsAlive
    this.#timeout = this.#arm(delayMs)
  }

  cancel(): void {
    clearTimeout(this.#timeout)
    // Not `clearImmediate`: after an uncaught exception, Node 20 can resume at a cleared immediate and then throws for ever.
    this.#isCancelled = true
  }

  #arm(leftMs: number): NodeJS.Timeout {
    const timeout = setTimeout(NodeTimer.#fire, Math.min(Math.ceil(leftMs), TIMER_MS_MAX), this)
    return this.#keepsAlive ? timeout : timeout.unref()
  }

  static #fire(timer: NodeTimer): void {
    const leftMs = timer.#dueMs - performance.now()
    if (leftMs > 0) timer.#timeout = timer.#arm(leftMs)
    // The event loop runs due timers before it reads the sockets, and immediates after it.
    else setImmediate(NodeTimer.#run, timer)
  }

  static #run(timer: NodeTimer): void {
    if (!timer.#isCancelled) timer.#action()
  }
}
