// Virtual time for a process that uses a real PostgreSQL. Statements take no time: the clock advances to the next
// timer only when all of them have been answered. A statement must therefore not wait for a lock whose holder
// waits for a timer. The fake timers of Vitest do not fit, because they lose the async context of a timer.
import { AsyncResource } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'

const EPOCH_MS = Date.UTC(2030, 0)
/** A timer of fenbu runs its action in an immediate, and the action may batch its statements in further ones. */
const IDLE_TURNS = 4

export function sleep(delayMs) {
  return new Promise((resolve) => setTimeout(resolve, delayMs))
}

/** Replaces the clocks and `setTimeout` for the rest of the process. */
export class VirtualTime {
  #nowMs = 0
  /** The due time of each timer, in the order in which they were set. */
  #timers = new Map()
  #activity

  constructor(pg) {
    this.#activity = new ClientActivity(pg)
    performance.now = () => this.#nowMs
    Date.now = () => EPOCH_MS + this.#nowMs
    globalThis.setTimeout = (action, delayMs = 1, ...args) => this.#set(() => action(...args), delayMs)
    globalThis.clearTimeout = (timer) => void this.#timers.delete(timer)
  }

  /**
   * Advances the time until `work` has settled. Leases expire by the database's clock, so `client` replaces that
   * too, for all connections that have `schema` before `pg_catalog` in their search path.
   */
  async run({ client, schema }, work) {
    await client.query(serverClockSql(schema))
    let isSettled = false
    const result = work()
    void Promise.allSettled([result]).then(() => (isSettled = true))

    for (;;) {
      await this.#activity.idle()
      if (isSettled) return result
      if (this.#timers.size === 0) throw new Error('the work waits for neither a timer nor a statement')

      const nextMs = Math.min(...this.#timers.values())
      await client.query(`select setval('${schema}.clock_ms', ${EPOCH_MS + nextMs})`)
      this.#nowMs = nextMs
      for (const [timer, dueMs] of this.#timers) {
        if (dueMs > nextMs) continue
        this.#timers.delete(timer)
        timer.action()
      }
    }
  }

  #set(action, delayMs) {
    const timer = { action: AsyncResource.bind(action), ref: () => timer, unref: () => timer }
    this.#timers.set(timer, this.#nowMs + Math.max(1, Math.ceil(delayMs)))
    return timer
  }
}

/** Knows which clients of `pg` wait for the server. */
class ClientActivity extends EventEmitter {
  #open = new WeakSet()
  #queried = new WeakSet()
  #waiting = new Set()

  constructor({ Client }) {
    super()
    const activity = this
    for (const name of ['connect', 'query', 'end']) {
      const method = Client.prototype[name]
      Client.prototype[name] = function (...args) {
        if (name === 'connect') activity.#follow(this)
        if (name === 'query') activity.#queried.add(this)
        if (activity.#open.has(this)) activity.#waiting.add(this)
        return method.apply(this, args)
      }
    }
  }

  /** Resolves when nothing but a timer can cause further work. */
  async idle() {
    for (let turns = 0; turns < IDLE_TURNS; ) {
      await nextTurn()
      turns = this.#waiting.size > 0 || isLoadingModule() ? 0 : turns + 1
      if (this.#waiting.size > 0) await once(this, 'answered')
    }
  }

  #follow(client) {
    const answered = () => {
      this.#waiting.delete(client)
      if (this.#waiting.size === 0) this.emit('answered')
    }
    this.#open.add(client)
    client.on('drain', answered)
    client.on('end', () => {
      this.#open.delete(client)
      answered()
    })
    // A pool may send its first statement before this event.
    client.on('connect', () => this.#queried.has(client) || answered())
  }
}

function isLoadingModule() {
  return process.getActiveResourcesInfo().some((type) => /^(FS|Close|FileHandleClose)Req/.test(type))
}

/** The time is kept in a sequence, because open transactions see its changes. */
function serverClockSql(schema) {
  const functions = ['now', 'clock_timestamp', 'statement_timestamp'].map(
    (name) => `create function ${schema}.${name}() returns timestamptz language sql stable security definer
      as 'select to_timestamp(last_value / 1000.0) from ${schema}.clock_ms'`,
  )
  return [`create sequence ${schema}.clock_ms start ${Date.now()}`, ...functions].join(';')
}
