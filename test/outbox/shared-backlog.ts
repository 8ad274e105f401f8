import { expect } from 'vitest'
import { openClient } from '../sql/clients/clients.mjs'
import { closing } from '../sql/clients/databases.ts'
import { gate } from '../transaction/manual-timeout.ts'

const EVENTS = 1_200
const KEYS = 7

/**
 * Stores a backlog with the first `openOutbox`, and drains it with a relay of each at the same time. The first relay holds its
 * first events until the second has published one.
 */
export async function expectSharedBacklog(url: string, first, second): Promise<void> {
  const { client, transaction } = await closing(Promise.resolve(openClient('driver', url)))
  const sent = []
  const topicsWith = (before) =>
    [false, true].map((ordered) => ({
      name: ordered ? 'steps' : 'plain',
      ordered,
      async publish(event, { key }) {
        await before()
        sent.push({ event, key })
      },
    }))
  const secondHasPublished = gate()
  const firstHasLeased = gate()
  const topics = topicsWith(() => {
    firstHasLeased.open()
    return secondHasPublished.opened
  })
  const [plain, steps] = topics

  const writer = await first(client, { topics })
  await writer.close()
  const events = Array.from({ length: EVENTS }, (_, at) => at)
  await transaction(async (tx) => {
    for (const event of events) {
      await writer.publish(tx, plain, event)
      await writer.publish(tx, steps, event, { key: String(event % KEYS) })
    }
  })

  const relays = [await closing(first(client, { topics, pollMs: 5 }))]
  await firstHasLeased.opened
  relays.push(await closing(second(client, { topics: topicsWith(secondHasPublished.open), pollMs: 5 })))
  await expect.poll(() => sent.length).toBeGreaterThanOrEqual(2 * EVENTS)
  await Promise.all(relays.map((relay) => relay.close()))

  const eventsOf = (key) => sent.filter((one) => one.key === key).map(({ event }) => event)
  expect(eventsOf(undefined).sort((a, b) => a - b)).toEqual(events)
  for (let key = 0; key < KEYS; key++)
    expect(eventsOf(String(key))).toEqual(events.filter((event) => event % KEYS === key))
}
