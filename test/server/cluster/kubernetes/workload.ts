import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { below, History, seededRandom } from '../../../../sim/simulator/index.ts'
import { isFenbuError } from '../../../../src/platform/base/index.ts'
import { doSomething, KEYS, type MapClient, read } from '../map-workload.ts'
import { LockHistory } from './lock-history.ts'
import { TIMEOUT_MS, until } from './until.ts'

/** Operations of each kind that each application must complete to show that it works. */
const PROGRESS = 3
const PAUSE_MS = 100

/**
 * Applications that use a CP and an AP data set, locks and an ordered queue at once, and record what they see. The names of
 * all of these start with the workload's name. The applications have the default options.
 */
export class Workload {
  readonly name: string
  readonly #random
  readonly #map = new History({ monotonicMs: () => performance.now() })
  readonly #locks = new LockHistory()
  /** Entries for the checker of test/server/broker/history. */
  readonly #queue: object[] = []
  /** The confirmed messages and the handled ones. */
  readonly #messages = { confirmed: [] as string[], handled: new Set<string>() }
  /** The outcome of each addition to the AP set, and the elements that each member has at the end. */
  readonly #set = { outcomes: {} as Record<string, string>, replicas: [] as string[][] }
  /** Completed operations, by application and kind. */
  readonly #counts = new Map<string, number>()
  readonly #apps = new Map<string, { close(): Promise<void> }>()
  readonly #loops: Promise<void>[] = []
  readonly #stopping = new AbortController()

  constructor(name: string, seed: number) {
    this.name = name
    this.#random = seededRandom(`${name} ${seed}`)
  }

  get histories() {
    return { map: this.#map.events, locks: this.#locks.events, queue: this.#queue, set: this.#set }
  }

  /** Starts the work of an application. Resolves once it has used each of its connections. */
  async add(process: string, app): Promise<void> {
    this.#apps.set(process, app)
    const queue = app.queue(`${this.name} queue`, { ordered: true, partitions: 2 })
    await this.#consume(process, queue)

    const map = this.#mapOf(app)
    const mapClient = this.#map.client()
    const set = this.#setOf(app)
    this.#repeat(`${process} CP`, (id, random) => doSomething(map, mapClient, random, id))
    this.#repeat(`${process} AP`, (id) => this.#addElement(set, id))
    this.#repeat(`${process} lock`, () => this.#locks.hold(app, `${this.name} short`, () => sleep(PAUSE_MS)))
    this.#repeat(`${process} send`, (id, random) => this.#send(process, queue, id, `key ${below(random, 4)}`))
    await this.#untilCompleted(process, 1)
  }

  /** Lets each application hold a lock until the end, while another waits to get it if its lease is lost. */
  async holdLocks(): Promise<void> {
    const apps = [...this.#apps.values()]
    const { signal } = this.#stopping
    const keep = async (app, name: string): Promise<void> => {
      while (!signal.aborted) await this.#locks.hold(app, name, aborted, signal)
    }
    for (const [at, app] of apps.entries()) {
      const name = `${this.name} long ${at}`
      this.#loops.push(keep(app, name))
      await until(`${name} is held`, () => assert(this.#locks.isHeld(name)))
      this.#loops.push(keep(apps[(at + 1) % apps.length], name))
    }
  }

  /** Notes that the broker may lose its leader, and any application its connection. */
  noteFault(): void {
    this.#record('test', { type: 'broker-kill' })
    for (const process of this.#apps.keys()) this.#record(process, { type: 'cut' })
  }

  /** Waits until each application completes further operations of every kind, and their messages are handled. */
  async progress(): Promise<void> {
    await this.#untilCompleted('', PROGRESS)
    await this.#untilHandled()
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    await Promise.all(this.#loops)
    await this.#untilHandled()
    await Promise.all([...this.#apps.values()].map((app) => app.close()))
  }

  /** Reads the data sets again through each of `members`, the applications that use one member only. */
  async readAgain(members): Promise<void> {
    const reader = this.#map.client()
    for (const member of members)
      for (const key of KEYS)
        await until(`${key} is read`, async () => assert(await read(this.#mapOf(member), reader, key)))

    this.#set.replicas = await until('the AP set converges', async () => {
      const replicas = await Promise.all(members.map((member) => this.#setOf(member).values()))
      for (const replica of replicas) assert.deepEqual(new Set(replica), new Set(replicas[0]))
      return replicas
    })
  }

  /** `operation` gets a unique id, and returns true if it has succeeded. */
  #repeat(loop: string, operation: (id: string, random) => Promise<boolean>): void {
    const random = this.#random.split(loop)
    const run = async (): Promise<void> => {
      for (let number = 0; !this.#stopping.signal.aborted; number++) {
        if (await operation(`${loop} ${number}`, random)) this.#counts.set(loop, this.#counts.get(loop)! + 1)
        await sleep(below(random, 2 * PAUSE_MS))
      }
    }
    this.#counts.set(loop, 0)
    this.#loops.push(run())
  }

  #mapOf(app): MapClient {
    const map = app.kv(`${this.name} map`)
    return {
      async get(key) {
        const found = await map.get(key)
        return found && { value: Buffer.from(found.value), version: found.version }
      },
      put: (key, value, ifVersion) => map.put(key, Buffer.from(value).toString(), { ifVersion }),
      delete: (key) => map.delete(key),
    }
  }

  #setOf(app) {
    return app.kv(`${this.name} set`, { consistency: 'ap', type: 'set' })
  }

  async #addElement(set, element: string): Promise<boolean> {
    const error = await failureOf(set.add(element))
    this.#set.outcomes[element] = error?.outcome ?? 'executed'
    return error === undefined
  }

  async #send(process: string, queue, id: string, key: string): Promise<boolean> {
    this.#record(process, { type: 'send', id, key })
    const error = await failureOf(queue.send(id, { key }))
    if (error) {
      this.#record(process, { type: 'failed', id, code: error.code, outcome: error.outcome })
      return false
    }
    this.#record(process, { type: 'confirmed', id })
    this.#messages.confirmed.push(id)
    return true
  }

  async #consume(process: string, queue): Promise<void> {
    let runs = 0
    const handle = (id, { messageId, attempt, redelivered, headers }) => {
      const run = ++runs
      const isCopy = 'fenbu-resent' in headers
      this.#record(process, { type: 'start', id, messageId, run, attempt, redelivered, isCopy })
      this.#record(process, { type: 'end', run, isHandled: true })
      this.#messages.handled.add(id)
    }
    await queue.consume(handle, { timeoutMs: TIMEOUT_MS })
  }

  /** Waits for `more` successes of each loop whose name starts with `prefix`. */
  async #untilCompleted(prefix: string, more: number): Promise<void> {
    const before = [...this.#counts].filter(([loop]) => loop.startsWith(prefix))
    await until(`all operations of "${this.name}" succeed`, () => {
      const stuck = before.filter(([loop, count]) => this.#counts.get(loop)! < count + more)
      assert.deepEqual(stuck, [])
    })
  }

  async #untilHandled(): Promise<void> {
    const confirmed = [...this.#messages.confirmed]
    await until(`the confirmed messages of "${this.name}" are handled`, () => {
      const missing = confirmed.filter((id) => !this.#messages.handled.has(id))
      assert.deepEqual(missing, [])
    })
  }

  #record(process: string, entry: object): void {
    this.#queue.push({ process, atMs: Date.now(), ...entry })
  }
}

/** The error of a call, or undefined if it succeeds. An error that is not one of fenbu ends the program. */
async function failureOf(call: Promise<unknown>) {
  try {
    await call
    return undefined
  } catch (error) {
    if (!isFenbuError(error)) throw error
    return error
  }
}

async function aborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
}
