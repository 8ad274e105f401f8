// The load: clients that log in as one customer after another, pause, and make a visit.
import { setMaxListeners } from 'node:events'
import { Agent } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { below, type RandomSource, seededRandom } from '../../sim/simulator/index.ts'
import { Customer } from './customer.ts'
import type { Hosting } from './engines.ts'
import type { Journal } from './journal.ts'
import { visit } from './visits.ts'

/** 100 is ten times the default size of a pool of `pg`. Hosted engines leave less CPU time for the application. */
const CLIENTS = { local: 100, hosted: 30 }
/** Clients close an idle connection after this time, before Node's server does so after 5 s. */
const IDLE_MS = 2_000
/** The pauses leave CPU time for the events, which start processes. */
const PAUSE_MS_MAX = 60_000
/**
 * Visits that take longer than this reduce the number of concurrent visits, down to the size of a pool. Otherwise a busy
 * machine could not serve a rush within the 30 s of a transaction.
 */
const SLOW_VISIT_MS = 8_000
const VISITS_MIN = 10

export class Clients {
  readonly #port: number
  readonly #journal: Journal
  readonly #count: number
  /** On hosted engines, all customers share connections that stay open, as behind a load balancer. */
  readonly #agent: Agent | false
  readonly #closed = new AbortController()
  /** For each client that pauses, the function that ends its pause. */
  readonly #pausing = new Set<() => void>()
  #running: Promise<unknown> = Promise.resolve()
  #isStopping = false
  #visits = 0
  #visitsMax: number
  /** The highest number of concurrent visits so far. The caller may reset it. */
  peak = 0

  constructor(port: number, journal: Journal, hosting: Hosting) {
    this.#port = port
    this.#journal = journal
    this.#count = CLIENTS[hosting]
    this.#visitsMax = this.#count
    this.#agent = hosting === 'hosted' && new Agent({ keepAlive: true, timeout: IDLE_MS })
    setMaxListeners(0, this.#closed.signal)
  }

  start(seed: number): void {
    const runs = Array.from({ length: this.#count }, (_, client) =>
      this.#run(`client-${client}`, seed).catch((error) => {
        if (!this.#closed.signal.aborted) throw error
      }),
    )
    this.#running = Promise.all(runs)
  }

  /** Ends the pauses, so that every client has a request in flight, or as many as the machine can serve. */
  rush(): void {
    const room = Math.max(0, this.#visitsMax - this.#visits)
    for (const wake of [...this.#pausing].slice(0, room)) wake()
  }

  customer(name: string): Customer {
    return new Customer(name, this.#port, this.#journal, this.#closed.signal, this.#agent)
  }

  /** Lets each client finish its visit. */
  async stop(): Promise<void> {
    this.#isStopping = true
    for (const wake of this.#pausing) wake()
    await this.#running
  }

  /** Also ends the retries. */
  close(): Promise<void> {
    this.#closed.abort()
    return this.stop()
  }

  async #run(name: string, seed: number): Promise<void> {
    const random = seededRandom(`${seed}/${name}`)
    const pauses = random.split('pauses')
    for (let round = 0; !this.#isStopping; round++) {
      const customer = this.customer(`${name}-${round}`)
      await customer.logIn()
      do {
        await this.#pause(below(pauses, PAUSE_MS_MAX))
        if (this.#isStopping) return
      } while (this.#visits >= this.#visitsMax)
      await this.#visit(customer, random)
    }
  }

  async #visit(customer: Customer, random: RandomSource): Promise<void> {
    const start = performance.now()
    this.peak = Math.max(this.peak, ++this.#visits)
    await visit(customer, random)
    this.#visits--

    const change = performance.now() - start > SLOW_VISIT_MS ? -2 : 1
    this.#visitsMax = Math.min(this.#count, Math.max(VISITS_MIN, this.#visitsMax + change))
  }

  async #pause(ms: number): Promise<void> {
    if (this.#isStopping) return
    const woken = new AbortController()
    const wake = () => woken.abort()
    this.#pausing.add(wake)
    await sleep(ms, undefined, { signal: woken.signal }).catch(() => undefined)
    this.#pausing.delete(wake)
  }
}
