import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/transaction/index.ts'
import { closing, openDatabase } from '../orm/databases.ts'
import { buildRelease, importFrom, RELEASES } from './released-build.js'

it.each(RELEASES)(
  'a relay of %s obeys the backoff of this version, and then publishes the event',
  async (release) => {
    const released = await importFrom(await buildRelease(release), 'fenbu/transaction')
    const { url, query } = await openDatabase('postgres')
    const start = (connectVersion, publish) => {
      const [shop, topic] = [new pg.Pool({ connectionString: url }), { name: 'placed', publish }]
      onTestFinished(() => shop.end())
      return closing(connectVersion({ log: url, databases: { shop }, topics: [topic] })).then(
        (transactions) => ({
          transactions,
          publish: (event) => transactions.run((tx) => tx.publish(topic, event)),
        }),
      )
    }
    // The release creates the tables.
    await (await start(released.connect, async () => {})).transactions.close()
    const current = await start(connect, () => Promise.reject(new Error('refused')))
    await current.publish('failed')
    await expect.poll(() => query('select 1 from fenbu_outbox_failure')).toHaveLength(1)
    await query('update fenbu_outbox_failure set attempts = 20')
    await expect
      .poll(() => query('select 1 from fenbu_outbox_failure where attempts > 20'), { timeout: 30_000 })
      .toHaveLength(1)
    await current.transactions.close()

    const sent = []
    const old = await start(released.connect, async (event) => void sent.push(event))
    await old.publish('fresh')
    await expect.poll(() => query('select 1 from fenbu_outbox'), { timeout: 30_000 }).toHaveLength(1)
    expect(sent).toEqual(['fresh'])
    await query('update fenbu_outbox set due_ms = 0')
    await expect.poll(() => sent, { timeout: 30_000 }).toEqual(['fresh', 'failed'])

    const next = await start(connect, async () => {})
    const failures = () => {
      next.transactions.metrics()
      return query('select 1 from fenbu_outbox_failure')
    }
    await expect.poll(failures, { timeout: 30_000 }).toEqual([])
  },
)

it('a relay of cb9c403 publishes the keyed events that this version has leased, in order', async () => {
  const released = await importFrom(await buildRelease('cb9c403'), 'fenbu/transaction')
  const { url, query } = await openDatabase('postgres')
  const start = async (connectVersion, publish) => {
    const [shop, topic] = [new pg.Pool({ connectionString: url }), { name: 'steps', ordered: true, publish }]
    onTestFinished(() => shop.end())
    const transactions = await closing(connectVersion({ log: url, databases: { shop }, topics: [topic] }))
    return { transactions, topic }
  }
  const { transactions, topic } = await start(connect, () => Promise.reject(new Error('refused')))
  await transactions.run(async (tx) => {
    for (const event of [1, 2]) await tx.publish(topic, event, { key: 'k' })
  })
  await expect
    .poll(() => query('select options from fenbu_event'), { timeout: 30_000 })
    .toEqual(Array(2).fill({ options: '{"leased":true,"key":"k"}' }))
  await transactions.close()

  const sent = []
  await query('update fenbu_event set due_ms = 0')
  await start(released.connect, async (event, { key }) => void sent.push(`${key} ${event}`))
  await expect.poll(() => sent, { timeout: 30_000 }).toEqual(['k 1', 'k 2'])
})
