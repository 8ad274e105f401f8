import { expect, it, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { openOutbox } from '../../src/transaction/index.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing } from '../sql/clients/databases.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { runSql } from './engine-dump.js'
import { releasesSince } from './released-build.js'
import { dumpsOf, engineWith } from './restored-engine.ts'
import { eventDestinations } from './stored-state.js'

const TENANT = { headers: { tenant: '租户' } }
const KEY = { key: '订单-1' }
const FAILURE = /the broker is down|MQ_NO_ROUTE/
const STEPS = ['failed step', 'leased step', 'step with headers', 'step', 'traced step']

/** The delivery of each event of `writeEvents`, except the delayed one. */
function deliveries(traceId) {
  const traced = { headers: { traceparent: expect.stringContaining(traceId) } }
  return {
    failed: { at: 'placed' },
    'plain 键盘': { at: 'placed' },
    headers: { at: 'placed', ...TENANT },
    traced: { at: 'placed', ...traced },
    'failed step': { at: 'steps', ...KEY },
    'leased step': { at: 'steps', ...KEY },
    'step with headers': { at: 'steps', ...KEY, ...TENANT },
    step: { at: 'steps', ...KEY },
    'traced step': { at: 'steps', ...KEY, ...traced },
    routed: { at: 'routed' },
    'routed with headers': { at: 'routed', ...TENANT },
    job: { at: 'jobs' },
    'job with headers': { at: 'jobs', ...TENANT },
    'ordered job': { at: 'orderedJobs', ...KEY },
  }
}

it.each(dumpsOf('events'))(
  'a relay publishes each form of event that %s has stored in %s',
  async (release, engine, { dump, ids, traceId }) => {
    const url = await engineWith(engine, dump)
    // The stored time has passed since the fixture was written: this moves it to tomorrow.
    const at = new Date(Date.now() + 86_400_000)
    await runSql(
      url,
      releasesSince('f7a939bc').includes(release)
        ? `update fenbu_event set deliver_at_ms = ${+at} where deliver_at_ms is not null`
        : `update fenbu_event set options = '{"atMs":${+at}}' where options like '{"atMs":%'`,
    )

    const listed = await fenbu('outbox', 'list', '--failed', '--json', '--url', url)
    expect(
      JSON.parse(listed.stdout)
        .map(({ topic, attempts, lastError }) => [topic, attempts > 0, lastError])
        .sort(),
    ).toEqual([
      ['placed', true, expect.stringMatching(FAILURE)],
      ['steps', true, expect.stringMatching(FAILURE)],
    ])

    const destinations = eventDestinations(await closing(connect('embedded:')))
    const received = []
    for (const [name, destination] of Object.entries(destinations)) {
      const handler = (event, { messageId, key, headers }) =>
        void received.push([event, { at: name, messageId, key, headers }])
      await (destination.consume?.(handler) ?? destination.subscribe('audit', handler))
    }
    const [placed, steps] = [destinations.placed, destinations.steps].map((topic) =>
      vi.spyOn(topic, 'publish'),
    )
    const { client, transaction } = await closing(Promise.resolve(openClient('driver', url)))
    const outbox = await closing(openOutbox(client, { topics: Object.values(destinations), pollMs: 20 }))
    await transaction((tx) => outbox.publish(tx, destinations.steps, 'new step', KEY))

    const { delayed, ...due } = ids
    await expect
      .poll(() => received.map(([event]) => event).sort())
      .toEqual([...Object.keys(due), 'new step'].sort())
    for (const [event, messageId] of Object.entries(due))
      expect(new Map(received).get(event), event).toMatchObject({ ...deliveries(traceId)[event], messageId })
    await expect
      .poll(() => new Map(placed.mock.calls).get('delayed'))
      .toMatchObject({ at, messageId: delayed })

    // The key keeps its order, and the broker may already have the events that a relay had leased.
    expect(steps.mock.calls.map(([event]) => event)).toEqual([...STEPS, 'new step'])
    for (const [, options] of steps.mock.calls.slice(0, 2)) expect(options.mayBeDuplicate).toBe(true)
  },
)

it.each(dumpsOf('leased-events'))(
  'a relay takes over the events that a killed relay of %s has leased in %s, and leaves those of another service',
  async (_, engine, { dump, ids }) => {
    const url = await engineWith(engine, dump)
    const { client } = await closing(Promise.resolve(openClient('driver', url)))
    async function relay(service) {
      const published = { placed: [], steps: [] }
      const topics = Object.entries(published).map(([name, events]) => ({
        name,
        ordered: name === 'steps',
        publish: async (event, { messageId, key, mayBeDuplicate = false }) =>
          void events.push({ event, messageId, key, mayBeDuplicate }),
      }))
      await closing(openOutbox(client, { topics, service, pollMs: 20 }))
      return published
    }
    const delivery = (event, mayBeDuplicate, more = {}) => ({
      event,
      messageId: ids[event],
      mayBeDuplicate,
      ...more,
    })

    const shop = await relay('shop')
    await expect
      .poll(() => shop)
      .toEqual({
        placed: [delivery('leased', true)],
        steps: [
          delivery('first step', true, KEY),
          delivery('second step', true, KEY),
          delivery('later step', false, KEY),
        ],
      })
    const billing = await relay('billing')
    await expect.poll(() => billing).toEqual({ placed: [delivery('of billing', false)], steps: [] })
  },
)
