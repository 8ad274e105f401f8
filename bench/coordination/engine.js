import { median, rounded } from '../harness/statistics.js'
import { Latencies } from './latencies.js'
import { Load, PING_EVERY_MS } from './load.js'
import { nodesOf, ping } from './requests.js'

export const CONNECTIONS = 8
/** Longest wait for the requests that are in flight at the end of a measurement. */
const STOP_TIMEOUT_MS = 60_000

/** Of the full load, and of one request at a time. */
export const LOADS = {
  full: { connections: CONNECTIONS, inFlight: 64 },
  alone: { connections: 1, inFlight: 1 },
}

/** A cluster under test, with connections to all its servers and its measurements. */
export class Engine {
  #loads = []
  #pings
  #rates = new Map()
  #latencies = new Map()

  /** `open` makes a connection that can `start` and `stop`, by its number. */
  constructor(name, servers, operations, open = openLoad) {
    this.name = name
    this.servers = servers
    this.operations = operations
    this.open = open
  }

  async prepare() {
    const { ports } = this.servers
    // A single client uses a follower, as most clients do: the election must not decide which engine saves a hop.
    const first = ports.length > 1 && this.servers.leader ? (await this.servers.leader()) + 1 : 0
    const open = (_, connection) => this.open(ports[(first + connection) % ports.length], connection)
    this.#loads = await Promise.all(Array.from({ length: CONNECTIONS }, open))
    // The turns of the other engines can outlast a session. etcd's connections have none.
    this.#pings = setInterval(() => {
      for (const load of this.#loads) load.tell?.(ping)
    }, PING_EVERY_MS)
  }

  /** Answers per second; they are kept unless `isPractice`. */
  async run(operation, load, forMs, isPractice = false) {
    const { connections, inFlight } = LOADS[load]
    const loads = this.#loads.slice(0, connections)
    const startedMs = performance.now()
    for (const [connection, each] of loads.entries()) each.start(operation, connection, inFlight)
    await new Promise((resolve) => setTimeout(resolve, forMs))
    const elapsedMs = performance.now() - startedMs
    let timer
    const counts = await new Promise((resolve, reject) => {
      const message = `${this.name} did not answer a ${operation} request within ${STOP_TIMEOUT_MS} ms`
      timer = setTimeout(() => reject(new Error(message)), STOP_TIMEOUT_MS)
      Promise.all(loads.map((each) => each.stop())).then(resolve, reject)
    }).finally(() => clearTimeout(timer))
    const rate = (counts.reduce((sum, { answers }) => sum + answers, 0) * 1000) / elapsedMs
    if (isPractice) return rate
    const key = `${operation} ${load}`
    if (!this.#rates.has(key)) this.#rates.set(key, [])
    if (!this.#latencies.has(key)) this.#latencies.set(key, new Latencies())
    this.#rates.get(key).push(rate)
    for (const { latencies } of counts) this.#latencies.get(key).merge(latencies)
    return rate
  }

  rates(operation, load) {
    return this.#rates.get(`${operation} ${load}`)
  }

  /** The median of the rounds. */
  rate(operation, load) {
    return median(this.rates(operation, load))
  }

  /** Of all rounds together, ms. */
  latency(operation, load, share) {
    return rounded(this.#latencies.get(`${operation} ${load}`).quantile(share))
  }

  async disconnect() {
    clearInterval(this.#pings)
    for (const load of this.#loads.splice(0)) load.end()
  }

  async close() {
    await this.disconnect()
    await this.servers.stop()
  }
}

async function openLoad(port, connection) {
  const load = await Load.open(port)
  for (const node of nodesOf(connection)) await load.call(node)
  return load
}
