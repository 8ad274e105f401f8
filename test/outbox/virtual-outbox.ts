import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { onTestFinished } from 'vitest'
import { seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import { routeTopics } from '../../src/outbox/destinations/destination.ts'
import { LocalOutbox } from '../../src/outbox/outbox.ts'
import { LocalDatabase } from '../../src/sql/local/local-database.ts'

/** The outbox of `openOutbox` with virtual timers. The database keeps its own clock. */
export async function openVirtualOutbox(client, topics, options = {}) {
  const { world, advance } = virtualWorld()
  const database = await LocalDatabase.open('test', client, options)
  const byName = routeTopics('test', topics, 'shop')
  const settings = {
    pollMs: 1_000,
    leaseMs: 120_000,
    maxEventBytes: 1_000,
    batchSize: 500,
    batchBytes: 8 * 2 ** 20,
    relay: true,
    ...options,
  }
  const outbox = await new LocalOutbox(database, byName, settings, world).open('test')
  return { outbox, advance }
}

export function virtualWorld() {
  const time = new VirtualTime()
  const world = { clock: time.clock, timers: time.timers, random: seededRandom(1), keepAlive: () => () => {} }
  return {
    world,
    async advance(ms: number) {
      let isDone = false
      time.after(ms, () => (isDone = true))
      await time.run(
        () => new Promise(setImmediate),
        Number.POSITIVE_INFINITY,
        () => isDone,
      )
    },
  }
}

/** The names of the log events from now to the end of the test. */
export function loggedEvents(): readonly string[] {
  const events = []
  const listener = ({ fields }) => events.push(fields.event)
  subscribe('fenbu:log', listener)
  onTestFinished(() => void unsubscribe('fenbu:log', listener))
  return events
}

/** The samples of a metric by their label `topic` or `database`. */
export function samplesOf(source, name: string) {
  const { samples } = [...source()].find((family) => family.name === name)
  return Object.fromEntries(samples.map(({ labels, value }) => [labels.topic ?? labels.database, value]))
}
