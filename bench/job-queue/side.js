import { setTimeout as sleep } from 'node:timers/promises'
import { Child } from '../harness/child.js'
import { median } from '../harness/statistics.js'
import { beginningsOf, clockMs } from './jobs.js'
import { poolOf, SYSTEMS } from './systems.js'

/** Largest number of jobs that one call stores. */
const STORE_MAX = 10_000
/** Range of the random pause before a single job, in ms. A fixed pause could keep step with a worker's polls. */
export const PAUSE_MS = { min: 150, max: 350 }
/** A measurement fails after this time without progress, in ms. */
const STALL_MS = 30_000
const POLL_MS = { min: 2, max: 100 }
/** A rate that no queue reaches. The poll interval derives from it, so that polls are frequent only near the end. */
const JOBS_PER_MS_MAX = 200

/** One job queue on a database of its own, with one process that stores jobs and others that execute them. */
export class Side {
  #system
  #observer
  #starter
  #workers
  #nextId = 1

  /** `node` is the path of the Node executable, and `directory` that of a build of fenbu. */
  static async open(environment, node, { system, directory, isMariaDb, isDistant, workers = 1 }) {
    const directUrl = await (isMariaDb ? environment.mysqlDatabase() : environment.database())
    const url = isDistant ? await environment.distant(directUrl) : directUrl
    const observer = await poolOf(directUrl)
    environment.defer(() => observer.end())

    // In sequence, so that only the first process creates the tables.
    const processes = []
    while (processes.length <= workers) {
      const setup = JSON.stringify({ system, url, directory })
      const child = new Child(new URL('./process.js', import.meta.url), [setup], { execPath: node })
      environment.defer(() => child.stop())
      await child.answer()
      processes.push(child)
    }
    return new Side(system, observer, processes)
  }

  constructor(system, observer, [starter, ...workers]) {
    this.#system = system
    this.#observer = observer
    this.#starter = starter
    this.#workers = workers
  }

  /** Stores a backlog and then executes it. Returns both rates, in jobs per second. */
  async drain(count) {
    const jobs = { firstId: this.#nextId, count }
    let storeMs = 0
    for (let left = count; left > 0; left -= STORE_MAX)
      storeMs += (await this.#store(Math.min(left, STORE_MAX))).ms

    await this.#askWorkers('work')
    const { beganMs, endedMs } = await this.#finish(jobs)
    const firstMs = beganMs.reduce((earliest, ms) => Math.min(earliest, ms))
    return { stored: (count * 1_000) / storeMs, executed: (count * 1_000) / (endedMs - firstMs) }
  }

  /** The median time from the call that stores a single job to the beginning of that job, in ms. */
  async latencyMs(count) {
    const jobs = { firstId: this.#nextId, count }
    await this.#askWorkers('work')
    const calledMs = []
    while (calledMs.length < count) {
      await sleep(PAUSE_MS.min + Math.random() * (PAUSE_MS.max - PAUSE_MS.min))
      calledMs.push((await this.#store(1)).calledMs)
    }

    const { beganMs } = await this.#finish(jobs)
    return median(beganMs.map((ms, index) => ms - calledMs[index]))
  }

  #store(count) {
    const jobs = { firstId: this.#nextId, count }
    this.#nextId += count
    return this.#starter.ask({ type: 'store', jobs })
  }

  /** Waits for the commit that ends the last job, and stops the workers. The database is asked only once all jobs have begun. */
  async #finish(jobs) {
    await this.#untilNone('have not begun', async () => {
      const counts = await this.#askWorkers('count')
      return counts.reduce((left, count) => left - count, jobs.count)
    })
    await this.#untilNone('or more have not ended', async () => {
      const result = await this.#observer.query(`${SYSTEMS[this.#system].unfinished} limit 1`)
      // `pg` returns `{ rows }`, and `mysql2` returns `[rows]`.
      return (result.rows ?? result[0]).length
    })
    const endedMs = clockMs()
    return { endedMs, beganMs: beginningsOf(jobs, await this.#askWorkers('stop')) }
  }

  async #untilNone(state, countJobs) {
    let progress = {}
    for (let left = await countJobs(); left > 0; left = await countJobs()) {
      if (left !== progress.left) progress = { left, atMs: clockMs() }
      if (clockMs() - progress.atMs > STALL_MS)
        throw new Error(`${this.#system} made no progress for ${STALL_MS} ms: ${left} jobs ${state}`)
      await sleep(Math.min(POLL_MS.max, Math.max(POLL_MS.min, left / JOBS_PER_MS_MAX)))
    }
  }

  #askWorkers(type) {
    return Promise.all(this.#workers.map((worker) => worker.ask({ type })))
  }
}
