// The events of the day. Each process is stopped during a rush, in which every client has a request in flight.
import { join } from 'node:path'
import { expect } from 'vitest'
import { below, pick, type RandomSource } from '../../sim/simulator/index.ts'
import type { Day } from './day.ts'
import { REPLICAS } from './deployment.ts'
import type { Period } from './journal.ts'
import { placeOpenOrder, waitingVersions } from './open-orders.ts'
import { runFenbu } from './releases.ts'
import { waitFor } from './wait-for.ts'

export interface DayEvent extends Period {
  /** True if ticks may be missed until the recovery. */
  readonly stopsDatabase?: boolean
  run(day: Day, random: RandomSource): Promise<void>
  /** Runs when requests succeed again. */
  afterRecovery?(day: Day): Promise<void>
}

export const DEPLOY: DayEvent = {
  name: 'a rolling deploy that adds a step and a version',
  mayFailRequests: false,
  async run(day, random) {
    expect(await waitingVersions(day)).toEqual([1])
    await rollOut(day, day.releases.next, random)
    await placeOpenOrder(day, 2)
  },
}

export const ROLLBACK: DayEvent = {
  name: 'the rollback of that deploy',
  mayFailRequests: false,
  async run(day, random) {
    // As the saga guide requires: only the next release can finish the sagas with its step that a failure has left.
    const sagas = async () =>
      (await day.engines.sql('log', 'select gid from fenbu_saga')).map(({ gid }) => gid)
    const earlier = await sagas()
    await waitFor(
      'the end of earlier sagas',
      async () => !(await sagas()).some((gid) => earlier.includes(gid)),
    )

    // Runs may wait for days, so the rollback keeps their definition instead of waiting for them.
    expect(await waitingVersions(day)).toEqual([1, 2])
    await rollOut(day, day.releases.rollback, random)
    await placeOpenOrder(day, 1)
  },
}

export const CLUSTER_RESTART: DayEvent = {
  name: 'a rolling restart of the fenbu cluster',
  mayFailRequests: false,
  async run(day, random) {
    const { cluster } = day.engines
    for (const member of shuffled([0, 1, 2], random)) {
      await waitFor(`the consent of check-stop for member ${member}`, () => mayStop(day, member))
      await rush(day, random)
      cluster.signal(member, 'SIGTERM')
      await waitFor(`the exit of member ${member}`, () => !cluster.isUp(member))
      await cluster.start(member)
    }
  },
}

export const FAILOVER: DayEvent = {
  name: 'a failover of PostgreSQL',
  mayFailRequests: true,
  stopsDatabase: true,
  async run(day, random) {
    await rush(day, random)
    await day.engines.postgres.failOver()
    await day.engines.postgres.promote()
  },
}

export const WORKER_KILL: DayEvent = {
  name: 'kill -9 of one worker of each service',
  mayFailRequests: true,
  async run(day, random) {
    const replica = pick(random, REPLICAS)
    await rush(day, random)
    await day.deployment.signal('SIGKILL', day.deployment.workersOf(replica))
    const openAtKill = [...day.journal.connections]
    await day.deployment.start(replica)

    // node:cluster never closes a connection that it was passing to the killed worker. Its client now gives up, and retries.
    for (const request of openAtKill) request.destroy()
  },
}

/** Replaces one replica after the other. The new workers are ready before the old ones get SIGTERM. */
export async function rollOut(day: Day, release: string, random: RandomSource): Promise<void> {
  day.deployment.use(release)
  for (const replica of REPLICAS) {
    const replaced = await day.deployment.start(replica)
    await rush(day, random)
    await day.deployment.signal('SIGTERM', replaced)
  }
}

/** Starts a rush, and resolves after its first orders, when the others are at all stages of their sagas. */
export async function rush({ clients, journal }: Day, random: RandomSource): Promise<void> {
  const count = journal.acknowledged.size + 1 + below(random, 20)
  clients.rush()
  await waitFor('the first orders of a rush', () => journal.acknowledged.size >= count)
}

/** Runs the command that the cluster's manual prescribes before a member is stopped. */
function mayStop({ engines, releases }: Day, member: number): Promise<boolean> {
  const { places, folder } = engines.cluster
  const target = ['--url', engines.env.FENBU_URL, '--cluster-secret-file', join(folder, 'secret')]
  return runFenbu(releases, 'cluster', 'check-stop', places.addresses[member], ...target).then(
    () => true,
    (error) => (error.code === 1 ? false : Promise.reject(error)),
  )
}

export function shuffled<Item>(items: readonly Item[], random: RandomSource): Item[] {
  const result: Item[] = []
  for (const item of items) result.splice(below(random, result.length + 1), 0, item)
  return result
}
