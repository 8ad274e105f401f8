import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import * as current from '../../src/transaction/index.ts'
import { openClient } from '../platform/orm/clients.mjs'
import { closing, openDatabase } from '../platform/orm/databases.ts'
import { expectSharedBacklog } from '../transaction/shared-backlog.ts'
import { inRequest, startSdk } from '../transaction/tracing.ts'
import { buildRelease, importFrom, LATEST_RELEASE } from './released-build.js'

const VERSIONS = {
  current,
  ee3025e4: await importFrom(await buildRelease('ee3025e4'), 'fenbu/transaction'),
  [LATEST_RELEASE]: await importFrom(await buildRelease(LATEST_RELEASE), 'fenbu/transaction'),
}
const refuse = () => Promise.reject(new Error('refused'))

/** Starts a process of a version, whose relay publishes to `topic`. */
function start(version, url, topic) {
  const shop = new pg.Pool({ connectionString: url })
  onTestFinished(() => shop.end())
  return closing(VERSIONS[version].connect({ log: url, databases: { shop }, topics: [topic] }))
}

describe.each([
  [LATEST_RELEASE, 'current'],
  ['current', LATEST_RELEASE],
])('a %s relay after the failures of a %s relay', (second, first) => {
  it('obeys the backoff, continues the count of attempts, and then publishes the event', async () => {
    const { url, query } = await openDatabase('postgres')
    const failuresAbove = (attempts) =>
      query(`select 1 from fenbu_outbox_failure where attempts > ${attempts}`)
    const down = { name: 'placed', publish: refuse }
    const failing = await start(first, url, down)
    await failing.run((tx) => tx.publish(down, 'failed'))
    await expect.poll(() => failuresAbove(0)).toHaveLength(1)
    // The next backoff is the longest.
    await query('update fenbu_outbox_failure set attempts = 20')
    await expect.poll(() => failuresAbove(20)).toHaveLength(1)
    await failing.close()

    const sent = []
    const topic = { name: 'placed', publish: async (event) => void sent.push(event) }
    await (await start(second, url, topic)).run((tx) => tx.publish(topic, 'fresh'))
    await expect.poll(() => query('select 1 from fenbu_outbox')).toHaveLength(1)
    expect(sent).toEqual(['fresh'])

    const { publish } = topic
    topic.publish = refuse
    await query('update fenbu_outbox_failure set attempts = 30')
    await query('update fenbu_outbox set due_ms = 0')
    await expect.poll(() => failuresAbove(30)).toHaveLength(1)

    // The relay stores its backoff after the failure, and may overwrite an earlier update.
    topic.publish = publish
    await expect.poll(() => query('update fenbu_outbox set due_ms = 0').then(() => sent)).toContain('failed')
  })

  it('publishes an event with its headers', async () => {
    const { url, query } = await openDatabase('postgres')
    const down = { name: 'placed', publish: refuse }
    const failing = await start(first, url, down)
    await failing.run((tx) => tx.publish(down, 'failed', { headers: { tenant: '租户' } }))
    await failing.close()

    const sent = []
    const publish = async (event, { headers }) => void sent.push([event, headers.tenant])
    await query('update fenbu_event set due_ms = 0')
    await start(second, url, { ...down, publish })
    await expect.poll(() => sent).toEqual([['failed', '租户']])
  })

  it('publishes the leased events of a key in order, as possible duplicates', async () => {
    const { url, query } = await openDatabase('postgres')
    const down = { name: 'steps', ordered: true, publish: refuse }
    const failing = await start(first, url, down)
    await failing.run(async (tx) => {
      for (const event of [1, 2]) await tx.publish(down, event, { key: 'k' })
    })
    await expect
      .poll(() => query('select options from fenbu_event'))
      .toEqual(Array(2).fill({ options: '{"leased":true,"key":"k"}' }))
    await failing.close()

    const sent = []
    const publish = async (event, { key, mayBeDuplicate }) => void sent.push([key, event, mayBeDuplicate])
    await query('update fenbu_event set due_ms = 0')
    await start(second, url, { ...down, publish })
    await expect.poll(() => sent).toEqual([1, 2].map((event) => ['k', event, true]))
  })
})

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  it.each([
    [LATEST_RELEASE, 'current'],
    ['current', LATEST_RELEASE],
  ])('a %s relay shares its tables and its backlog with a %s relay', async (first, second) => {
    const { url } = await openDatabase(dialect)
    await expectSharedBacklog(url, VERSIONS[first].openOutbox, VERSIONS[second].openOutbox)
  })
})

// A relay of 0.2.0 meets these rows during an upgrade through 0.3.0, which writes them as this version does.
describe.each(['postgres', 'mysql', 'sqlite'])('on %s, a relay of 0.2.0', (dialect) => {
  it('publishes an event with a trace, and leaves one with headers and the later ones of its key to a current relay', async () => {
    startSdk()
    const { url, query } = await openDatabase(dialect)
    const { client, transaction } = await closing(Promise.resolve(openClient('driver', url)))
    const sent = []
    const publish = async (event, { headers }) => void sent.push([event, headers.tenant])
    const plain = { name: 'plain', publish }
    const steps = { name: 'steps', ordered: true, publish }
    const open = (version) => closing(VERSIONS[version].openOutbox(client, { topics: [plain, steps] }))
    const rowsWithTrace = () =>
      query(
        `select 1 from (select event from fenbu_event union all select event from fenbu_outbox) as e where event like '%\t'`,
      )

    // A closed outbox still stores events.
    const writer = await open('current')
    await writer.close()
    const headers = { tenant: 'a' }
    await inRequest(() =>
      transaction(async (tx) => {
        await writer.publish(tx, plain, 'traced')
        await writer.publish(tx, plain, 'with headers', { headers })
        for (const event of [1, 2, 3])
          await writer.publish(tx, steps, event, { key: 'k', ...(event === 2 && { headers }) })
      }),
    )
    expect(await rowsWithTrace()).toHaveLength(5)

    const released = await open('ee3025e4')
    for (let round = 0; round < 3; round++) await released.flush()
    expect(sent.splice(0).sort()).toEqual([
      [1, undefined],
      ['traced', undefined],
    ])
    expect(await rowsWithTrace()).toHaveLength(3)
    expect(await query('select 1 from fenbu_outbox_failure')).toEqual([])

    await (await open('current')).flush()
    await expect.poll(() => sent).toHaveLength(3)
    expect(sent).toContainEqual(['with headers', 'a'])
    expect(sent.filter(([event]) => event !== 'with headers')).toEqual([
      [2, 'a'],
      [3, undefined],
    ])
  })
})
