import { afterEach, describe, expect, it } from 'vitest'
import { type CoordinationClient, connect } from '../../../src/coordination/internal.ts'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import { effort, firstSeed } from '../../effort.ts'
import { type ServerProcess, startServerProcess } from './server-process.ts'

const ROUNDS = Number(process.env['FENBU_ROUNDS'] ?? Math.ceil(8 * effort))
/** Acknowledged in a round before the server may be killed. */
const ACKNOWLEDGED_MIN = 100
/** Up to this many more, at random, so that it dies at any point of its work. */
const ACKNOWLEDGED_MORE = 300
const WRITERS = 4
const IN_FLIGHT = 16
const EMPTY = new Uint8Array(0)

let server: ServerProcess | undefined
const clients: CoordinationClient[] = []

afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()))
  await server?.stop()
  server = undefined
})

describe(`a coordination server that is killed (FENBU_SEED=${firstSeed}, FENBU_ROUNDS=${ROUNDS})`, () => {
  it('has everything that it acknowledged, once, in order, and nothing that was not requested', async () => {
    const random = randomFrom(firstSeed)
    server = await startServerProcess()
    const progress = new Progress()
    const writers = Array.from({ length: WRITERS }, (_, name) => new Writer(server!.port, name, progress))
    for (const writer of writers) {
      clients.push(writer.client)
      await writer.prepare()
    }
    for (let round = 0; round < ROUNDS; round++) {
      const stop = new AbortController()
      const acknowledged = progress.after(ACKNOWLEDGED_MIN + random(ACKNOWLEDGED_MORE))
      const working = writers.map((writer) => writer.work(stop.signal))
      await acknowledged
      await server.kill()
      stop.abort()
      await Promise.all(working)
      await server.start()
      for (const writer of writers) await writer.audit(`seed ${firstSeed}, round ${round}`)
    }
    for (const { client } of writers) expect(client.session?.count, 'sessions outlive their server').toBe(1)
  }, 300_000)
})

/** Creates numbered nodes, increments a version, and records the acknowledgements. */
class Writer {
  readonly client: CoordinationClient
  readonly #folder: string
  readonly acknowledged = new Set<string>()
  readonly #asked = new Set<string>()
  #next = 0
  #versionAcknowledged = 0
  readonly #progress: Progress

  constructor(port: number, name: number, progress: Progress) {
    this.#progress = progress
    this.client = connect(`fenbu://127.0.0.1:${port}`, { sessionTimeoutMs: 40_000, callTimeoutMs: 60_000 })
    this.#folder = `/writer-${name}`
  }

  async prepare(): Promise<void> {
    await this.client.create(this.#folder, EMPTY)
    await this.client.create(`${this.#folder}-alive`, EMPTY, { mode: 'ephemeral' })
  }

  async work(signal: AbortSignal): Promise<void> {
    await Promise.all(Array.from({ length: IN_FLIGHT }, () => this.#createUntil(signal)))
  }

  async #createUntil(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const name = `n${this.#next++}`
      this.#asked.add(name)
      const path = `${this.#folder}/${name}`
      try {
        const [, stat] = await Promise.all([
          this.client.create(path, new TextEncoder().encode(name)),
          this.client.set(this.#folder, EMPTY),
        ])
        this.acknowledged.add(name)
        this.#progress.step()
        this.#versionAcknowledged = Math.max(this.#versionAcknowledged, stat.version)
      } catch (error) {
        if (!isFenbuError(error, 'COORDINATION_CONNECTION_LOSS')) throw error
        return
      }
    }
  }

  async audit(when: string): Promise<void> {
    const { children, stat } = await this.client.children(this.#folder)
    const stored = new Set(children)
    expect(stored.size, `${when}: no name twice`).toBe(children.length)
    const missing = [...this.acknowledged].filter((name) => !stored.has(name))
    expect(missing, `${when}: acknowledged and gone`).toEqual([])
    const foreign = children.filter((name) => !this.#asked.has(name))
    expect(foreign, `${when}: never asked for`).toEqual([])
    expect(stat.version, `${when}: versions do not go back`).toBeGreaterThanOrEqual(this.#versionAcknowledged)
    expect(await this.client.exists(`${this.#folder}-alive`), `${when}: the ephemeral node`).toBeDefined()
    const last = [...this.acknowledged].at(-1)
    if (last === undefined) return
    const { data } = await this.client.get(`${this.#folder}/${last}`)
    expect(new TextDecoder().decode(data), when).toBe(last)
  }
}

/** Total acknowledgements of all writers. */
class Progress {
  #left = 0
  #reached = (): void => {}

  /** Resolves after so many steps. */
  after(steps: number): Promise<void> {
    this.#left = steps
    return new Promise((resolve) => {
      this.#reached = resolve
    })
  }

  step(): void {
    if (--this.#left === 0) this.#reached()
  }
}

/** Mulberry32. */
function randomFrom(seed: number): (below: number) => number {
  let state = seed
  return (below) => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * below)
  }
}
