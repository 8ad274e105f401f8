import { chance, pick, VirtualNetwork, VirtualTime } from '../../../sim/simulator/index.ts'
import { govern } from '../../../src/governance/index.ts'
import { Connection } from '../../../src/platform/host/index.ts'
import { createRpcClientIn } from '../../../src/rpc/client/index.ts'
import { FenbuError } from '../../../src/rpc/index.ts'
import { MemoryDedupeStore } from '../../../src/rpc/server/deduplication/memory-store.ts'
import { Provider, SERVER_LIMITS } from '../../../src/rpc/server/index.ts'
import { MemoryRegistry } from '../memory-registry.ts'
import { settle, virtualWorld } from '../simulation/virtual-world.ts'
import { Application, Declined, ROWS } from './application.ts'
import { VirtualHttp } from './http-json.ts'

const HOSTS = ['shop-0', 'shop-1']
const PORT = 7000
const EVENTS_MAX = 100_000
const BREAKER = { minCalls: 2, openMs: 60, probes: 1 }

/** An error from elsewhere, whose outcome says nothing about the call that it ends. */
const refusal = (what) => new FenbuError('GOVERNANCE_LIMITED', 'not-executed', `${what} was refused`)

/** Runs the calls of a plan against two instances. Returns what the callers saw, and what the handlers did. */
export async function simulate(plan) {
  const simulation = new Simulation(plan)
  return await simulation.run()
}

class Simulation {
  readonly #plan
  readonly #time = new VirtualTime()
  readonly #registry = new MemoryRegistry()
  readonly #network
  readonly #world
  readonly #http
  readonly #application
  /** Number of waits of the application that have not ended. */
  #sleeping = 0
  /** The keys of the shared store that were begun, and neither answered nor forgotten. */
  readonly #unanswered = new Set()

  constructor(plan) {
    this.#plan = plan
    this.#network = new VirtualNetwork(this.#time, plan.random.split('network'), {
      nature: () => ({ delayMsMax: 5, capacityBytes: 2 ** 20, splitting: 0 }),
    })
    this.#world = virtualWorld(this.#time, this.#network, String(plan.random.uint32()))
    this.#http = new VirtualHttp(this.#world, plan.random)
    this.#application = new Application(plan.random, (ms) => this.#sleep(ms))
  }

  async run() {
    const { calls, faults } = this.#plan
    const sharedStore = this.#plan.sharesStore ? this.#sharedStore() : undefined
    const providers = HOSTS.map((host) => this.#provider(host, sharedStore))
    const interceptors = this.#application.interceptors('client', this.#plan.options)
    const foreign = this.#has('HTTP-JSON') ? this.#http : undefined
    const client = createRpcClientIn(this.#world, { registry: this.#registry, interceptors }, foreign)
    const shop = client.service('shop', this.#serviceOptions())
    const guard = this.#has('guard') ? this.#guard() : undefined

    const results = []
    for (const fault of faults) this.#time.after(fault.atMs, () => this.#inject(fault))
    for (const call of calls)
      this.#time.after(call.atMs, async () => results.push(await this.#call(shop, guard, call)))

    // Handlers and interceptors can outlive their callers, and what they do then counts too.
    const inFlight = () => providers.reduce((sum, provider) => sum + provider.inFlight, 0)
    const isOver = () => results.length === calls.length && inFlight() === 0 && this.#sleeping === 0
    await this.#time.run(settle, EVENTS_MAX, () => isOver() || this.#time.nowMs > 120_000)
    const endMs = this.#time.nowMs + 50
    this.#time.after(50, () => {})
    await this.#time.run(
      settle,
      EVENTS_MAX,
      () => this.#time.nowMs >= endMs && (isOver() || this.#time.nowMs > 120_000),
    )

    this.#application.close()
    return { results, runs: this.#application.runs, inFlight: inFlight(), unanswered: this.#unanswered.size }
  }

  #has(option) {
    return this.#plan.options.has(option)
  }

  #sleep(ms) {
    if (ms === 0) return Promise.resolve()
    this.#sleeping++
    return new Promise((resolve) => this.#time.after(ms, resolve)).then(() => void this.#sleeping--)
  }

  /** A store with an id, which lets the client retry a keyed call on the other instance. */
  #sharedStore() {
    const store = new MemoryDedupeStore(this.#time.clock, {
      ttlMs: 600_000,
      maxEntries: 100,
      maxBytes: 2 ** 20,
    })
    const slow = (method) => async (key, value) => {
      await this.#sleep(2)
      const entry = await store[method](key, value)
      if (method !== 'begin') this.#unanswered.delete(key)
      else if (entry === undefined) this.#unanswered.add(key)
      return entry
    }
    const { ttlMs, maxAnswerBytes } = store
    return {
      id: 'shared',
      ttlMs,
      maxAnswerBytes,
      begin: slow('begin'),
      answer: slow('answer'),
      forget: slow('forget'),
    }
  }

  #provider(host, store) {
    const provider = new Provider(
      {
        limits: SERVER_LIMITS,
        interceptors: this.#application.interceptors('provider', this.#plan.options),
        onHandlerFailure() {},
        // Shedding measures real time.
        governance: { shedding: false },
      },
      this.#world,
    )
    const { deduplication } = provider.provide('shop', this.#application.methods(store?.id ?? host), {
      deduplicate: { scope: (call) => call.metadata.user, ...(store && { store }) },
      ...(this.#has('provider limits') && this.#limits()),
    })

    const accept = (stream) => {
      const connection = new Connection(stream, provider.service.protocol, {}, undefined, this.#world)
      connection.start(provider.service.accept(connection))
    }
    this.#network.listen(host, PORT, accept)
    this.#http.listen(host, provider)
    const metadata = store ? { deduplicated: deduplication.announced } : {}
    this.#registry.list('shop', { host, port: PORT }, { metadata })
    return provider
  }

  #limits() {
    return {
      limit: { type: 'token-bucket', perSecond: 20, burst: 3 },
      bulkhead: { maxConcurrent: 2, maxQueued: 2 },
    }
  }

  #fallback() {
    const call = () => {
      if (chance(this.#plan.random, 0.5)) throw refusal('the fallback')
      return 'substitute'
    }
    return { type: 'call', call }
  }

  #serviceOptions() {
    const timeoutMs = this.#has('deadline') ? 70 : 1_500
    const isIdempotent = this.#has('hedging') || (this.#has('retries') && !this.#has('key'))
    return {
      timeoutMs,
      streamTimeoutMs: timeoutMs,
      errors: [Declined],
      retries: this.#has('retries') ? 2 : 0,
      idempotent: isIdempotent ? ['buy', 'watch'] : [],
      breaker: this.#has('breaker') && BREAKER,
      ...(this.#has('hedging') && { hedge: { delayMs: 15 } }),
      ...(this.#has('fallback') && { fallback: this.#fallback() }),
      ...(this.#has('client limits') && this.#limits()),
    }
  }

  /** A guard around the call, with its own version of each option that is on. */
  #guard() {
    const options = {
      ...(this.#has('retries') && { retry: { delayMs: 10, when: () => true } }),
      ...(this.#has('hedging') && { hedge: { delayMs: 25 } }),
      ...(this.#has('fallback') && { fallback: this.#fallback() }),
      ...(this.#has('client limits') && this.#limits()),
      ...(this.#has('breaker') && { breaker: BREAKER }),
      ...(this.#has('deadline') && { timeoutMs: 100 }),
    }
    const { clock, timers } = this.#time
    return govern(options, { clock, timers, random: () => 0.5 })
  }

  #inject({ type }) {
    const { random } = this.#plan
    if (type === 'refuse') this.#network.unlisten(HOSTS[0], PORT)
    const links = this.#network.links.filter((link) => !link.closed)
    if (this.#http.sockets.size > 0) pick(random, [...this.#http.sockets]).destroy()
    else if (links.length > 0 && type === 'silence') pick(random, links).swallow()
    else if (links.length > 0) pick(random, links).reset()
  }

  async #call(shop, guard, call) {
    const { id, user, order, isForbidden, abortAfterMs } = call
    const abort = new AbortController()
    if (abortAfterMs !== undefined) this.#time.after(abortAfterMs, () => abort.abort(refusal('the parent')))
    const metadata = { id: String(id), user, order: String(order), ...(isForbidden && { forbidden: 'yes' }) }
    // All attempts of a guard get the same generator, as in a careless application.
    const args = this.#has('upload') ? [order, this.#rows(call)] : [order]

    const send = async ({ signal }) => {
      const proxy = shop.with({
        metadata,
        signal,
        ...(this.#has('key') && { idempotencyKey: `order-${order}` }),
      })
      return this.#has('download') ? await read(proxy.watch(...args)) : await proxy.buy(...args)
    }
    try {
      return { call, value: await (guard ? guard.run(send, { signal: abort.signal }) : send(abort)) }
    } catch (error) {
      return { call, error }
    }
  }

  async *#rows({ uploadFailsAt }) {
    for (const [at, row] of ROWS.entries()) {
      await this.#sleep(3)
      if (at === uploadFailsAt) throw refusal('the source of the upload')
      yield row
    }
  }
}

/** Returns the messages of a stream as one text, or the single value that has replaced the stream. */
async function read(call) {
  const messages = []
  try {
    for await (const message of call) messages.push(message)
  } catch (error) {
    if (error.code === 'RPC_NOT_A_STREAM') return await call.catch(() => Promise.reject(error))
    throw error
  }
  return messages.join()
}
