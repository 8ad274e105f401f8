import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, openOutbox } from '../../src/transaction/index.ts'
import { CLI } from '../built-package.ts'
import { startRelay } from '../platform/engines/relay.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing, openDatabase, restrictedUrl } from '../sql/clients/databases.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { openFileBank } from '../transaction/file-bank.ts'
import { inRequest, startSdk } from '../transaction/tracing.ts'
import { destinationOf, insertEvent, insertEvents, oldTableSql } from './event-rows.ts'
import { loggedEvents, openVirtualOutbox, samplesOf } from './virtual-outbox.ts'

// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

const WAIT = { timeout: 30_000 }

/** A plain and an ordered topic, whose broker refuses the events in `refused`. */
function topicsOf(refused = new Set()) {
  const sent = []
  const publish = async (event) => {
    if (refused.has(event)) throw new Error(`refused '${event}' 键\u001b\0`)
    sent.push(event)
  }
  return {
    sent,
    refused,
    topics: [
      { name: 'plain', publish },
      { name: '步骤', ordered: true, publish },
    ],
  }
}

const driver = (url) => closing(Promise.resolve(openClient('driver', url)))
const listed = async (url, ...args) =>
  JSON.parse((await fenbu('outbox', 'list', '--url', url, '--json', ...args)).stdout)

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  it('fenbu outbox lists, retries and drops failing events', async () => {
    const { url, query } = await openDatabase(dialect)
    const [{ client, transaction }, { topics, sent, refused }] = [
      await driver(url),
      topicsOf(new Set(['a', 'b'])),
    ]
    const outbox = await closing(openOutbox(client, { service: 'shop', topics, pollMs: 600_000 }))
    await transaction(async (tx) => {
      await outbox.publish(tx, topics[0], 'a')
      await outbox.publish(tx, topics[1], 'b', { key: 'k', headers: { tenant: 't' } })
      await outbox.publish(tx, topics[1], 'c', { key: 'k' })
    })
    await outbox.flush()
    await outbox.close()
    const outboxCommand = (name, ...args) => fenbu('outbox', name, '--url', `shop=${url}`, ...args)
    const [a, b, c] = (await listed(url)).sort((x, y) => x.messageId.localeCompare(y.messageId))
    expect([a, b, c]).toMatchObject([
      { topic: 'plain', lastError: expect.stringContaining(`refused 'a' 键`), isBehind: false },
      { topic: '步骤', key: 'k', attempts: expect.toSatisfy((count) => count > 0), isBehind: false },
      { topic: '步骤', key: 'k', attempts: 0, isBehind: true },
    ])
    expect(await listed(url, '--failed', '--topic', '步骤')).toMatchObject([{ messageId: b.messageId }])
    const { stdout } = await outboxCommand('list')
    expect(stdout).toMatch(
      /\tshop\t步骤\tk\t\d+ s\t0\twaits for an earlier event of its key\t\{"topic":"步骤","service":"shop"\}\t-\n/,
    )
    expect(stdout).not.toContain('\u001b')

    for (const args of [['--yes'], [b.messageId], ['--topic', '步骤'], [b.messageId, 'mistyped', '--yes']])
      expect((await outboxCommand('drop', ...args)).exitCode, args.join(' ')).toBe(EXIT.USAGE)
    expect(await listed(url)).toHaveLength(3)
    const dropped = await outboxCommand('drop', b.messageId, '--yes')
    expect(JSON.parse(dropped.stdout)).toEqual({
      database: 'shop',
      headers: { tenant: 't' },
      messageId: b.messageId,
      topic: '步骤',
      destination: destinationOf('步骤'),
      key: 'k',
      json: '"b"',
    })

    await query(`update fenbu_event set due_ms = ${Date.now() + 170_000} where key_hash is null`)
    expect((await outboxCommand('retry', a.messageId)).stdout).toBe('1 due now\n')
    refused.clear()
    const next = await closing(openOutbox(client, { service: 'shop', topics }))
    await next.flush()
    expect([sent.sort(), await listed(url)]).toEqual([['a', 'c'], []])
    await expect
      .poll(() => samplesOf(next.metrics, 'fenbu_outbox_events'), WAIT)
      .toEqual({ plain: 0, 步骤: 0 })
    expect((await fenbu('schema', 'status', url, '--for', 'transaction')).stdout).not.toContain(
      'fenbu_prepared\tcurrent',
    )
  })

  it('fenbu outbox lists and drops the events of a key in their order', async () => {
    const { url, query } = await openDatabase(dialect)
    await fenbu('schema', 'migrate', url, '--for', 'outbox')
    const numbers = Array.from({ length: 30 }, (_, at) => at)
    // Neither the ids nor the due times have that order.
    const rows = numbers.map((n) => `select '${99 - n}/1', '${n}', 'k', 'h', ${n}, ${n % 3}`)
    await query(
      insertEvents('steps', rows.join(' union all '), 'message_id, event, event_key, key_hash, seq, due_ms'),
    )
    const ids = numbers.map((n) => `${99 - n}/1`)
    expect((await listed(url)).map(({ messageId }) => messageId)).toEqual(ids)
    const { stdout } = await fenbu('outbox', 'drop', '--url', url, '--topic', 'steps', '--yes')
    expect(
      stdout
        .trim()
        .split('\n')
        .map((line) => Number(JSON.parse(line).json)),
    ).toEqual(numbers)
  })
})

describe.each(['postgres', 'mysql'])('on %s', (dialect) => {
  it('a role without DDL rights backs off, measures and uses fenbu outbox', async () => {
    const database = await openDatabase(dialect)
    if (dialect === 'mysql') {
      // MariaDB lets every user create tables in a database whose name starts with `test_`.
      database.url = database.url.replace('/test_', '/shop_')
      await database.query(`create database ${new URL(database.url).pathname.slice(1)}`)
    }
    await fenbu('schema', 'migrate', database.url, '--for', 'outbox')
    const url = await restrictedUrl(dialect, database)
    const [{ client, transaction }, { topics, sent }] = [await driver(url), topicsOf(new Set(['a']))]
    const outbox = await closing(openOutbox(client, { service: 'shop', topics }))
    await transaction((tx) => Promise.all(['a', 'b'].map((event) => outbox.publish(tx, topics[0], event))))
    await expect
      .poll(async () => {
        await fenbu('outbox', 'retry', '--url', url)
        await outbox.flush()
        return (await listed(url))[0].dueInMs
      }, WAIT)
      .toSatisfy((ms) => ms > 30_000)
    await expect
      .poll(() => samplesOf(outbox.metrics, 'fenbu_outbox_oldest_event_age_seconds').plain, WAIT)
      .toBeGreaterThan(0)
    expect([sent, outbox.problems]).toEqual([['b'], [expect.stringContaining('refused')]])
    expect((await fenbu('outbox', 'drop', '--url', url, '--topic', 'plain', '--yes')).stderr).toContain(
      '1 dropped',
    )
  })

  it('a relay reports and logs a silent connection, and resumes on another', async () => {
    const relay = await startRelay((await openDatabase(dialect)).url)
    onTestFinished(() => relay.close())
    const [{ client, transaction }, { topics, sent }] = [await driver(relay.url), topicsOf()]
    client.on('error', () => {})
    const [{ outbox, advance }, logged] = [await openVirtualOutbox(client, topics), loggedEvents()]
    await transaction((tx) => outbox.publish(tx, topics[0], 'a'))
    relay.silenceConnections()
    await advance(13_000)
    expect([outbox.problems, logged]).toEqual([
      [expect.stringContaining('database has not answered')],
      ['transaction.stuck'],
    ])
    await advance(18_000)
    await expect
      .poll(() => advance(500).then(() => [sent, outbox.problems, logged.at(-1)]), { ...WAIT, interval: 20 })
      .toEqual([['a'], [], 'transaction.recovered'])
    await outbox.close()
  })
})

it('refuses an event above the packet limit of MySQL, and keeps the transaction usable', async () => {
  const { url, query } = await openDatabase('mysql')
  const [{ half }] = await query('select @@max_allowed_packet div 2 as half')
  const { topics, sent } = topicsOf()
  const options = { service: 'shop', topics, maxEventBytes: 2 * half }
  const publishBoth = async (publish) => {
    await expect(publish(topics[0], 'x'.repeat(half))).rejects.toMatchObject({
      code: 'TX_EVENT_TOO_LARGE',
      message: expect.stringContaining(`takes ${half - 512},`),
    })
    // This event fits only without its trace.
    await inRequest(() => publish(topics[1], 'x'.repeat(half - 680), { key: 'k' }))
  }
  startSdk()
  const { client, transaction } = await driver(url)
  const outbox = await closing(openOutbox(client, options))
  await transaction((tx) => publishBoth((...given) => outbox.publish(tx, ...given)))
  await outbox.flush()
  await outbox.close()
  const shop = mysql.createPool(url)
  onTestFinished(() => shop.end())
  const { log } = await openFileBank()
  const transactions = await closing(connect({ log, databases: { shop }, ...options }))
  await transactions.run((tx) => publishBoth((...given) => tx.publish(...given)))
  await expect.poll(() => sent.map(({ length }) => length), WAIT).toEqual([half - 680, half - 680])
})

it.each(['fenbu_event', 'fenbu_outbox'])(
  'fenbu outbox works on a file of the transaction manager, with more events in %s than one statement takes',
  async (table) => {
    const { log, left, folder } = await openFileBank()
    await (await connect({ log, databases: { left }, service: 'shop', topics: topicsOf().topics })).close()
    const rows = `with recursive numbers (n) as (select 1 union all select n + 1 from numbers where n < 1001)
    select n || '/1', n from numbers`
    const texts =
      table === 'fenbu_event'
        ? [insertEvents('old', rows)]
        : [
            ...oldTableSql('sqlite'),
            `insert into fenbu_outbox (message_id, event, topic) select *, 'old' from (${rows})`,
          ]
    for (const text of texts) await left.query(text)
    const url = `sqlite:${folder}/left.db`
    expect(await listed(url)).toHaveLength(1_001)
    expect(await listed(url, '--page', '11')).toHaveLength(1)
    const { stdout } = await fenbu('outbox', 'drop', '--url', url, '--topic', 'old', '--yes')
    expect([stdout.trim().split('\n').length, await listed(url)]).toEqual([1_001, []])
  },
)

it.each([
  ['a closed pipe', 'exec "$@"'],
  ['a file that fills up within the line', 'ulimit -f 256; exec "$@" > "$0"'],
])('fenbu outbox drop keeps an event that it cannot write to %s', async (_, script) => {
  const { url, query } = await openDatabase('sqlite')
  await fenbu('schema', 'migrate', url, '--for', 'outbox')
  await query(insertEvents('old', `select 'a/1', hex(zeroblob(200000))`))
  await query('pragma wal_checkpoint(truncate)')
  const command = [process.execPath, CLI, 'outbox', 'drop', '--url', url, 'a/1', '--yes']
  const child = spawn('sh', ['-c', script, `${url.slice('sqlite:'.length)}.jsonl`, ...command])
  child.stdout.destroy()
  const [stderr, [exitCode]] = await Promise.all([text(child.stderr), once(child, 'exit')])
  expect([exitCode, stderr]).toEqual([EXIT.FAILED, expect.stringContaining('CLI_OUTPUT_FAILED')])
  expect(stderr).not.toMatch(/^\s+at /m)
  expect(await listed(url)).toHaveLength(1)
})

it('fenbu outbox reads the schema that is named', async () => {
  const { url, query } = await openDatabase('postgres')
  await fenbu('schema', 'migrate', url, '--for', 'outbox', '--schema', 'My-1')
  await query(insertEvent('plain').replace('fenbu_event', '"My-1".fenbu_event'))
  expect(await listed(url, '--schema', 'My-1')).toMatchObject([{ messageId: 'a/1' }])
  expect((await fenbu('outbox', 'list', '--url', url)).stderr).toMatch(/--schema.*ENGINE_TABLE_MISSING/s)
})

it.each([
  [['redis://me:s3cret@127.0.0.1'], /expected postgres/],
  [['sqlite:missing.db'], /does not exist/],
  [['postgres://127.0.0.1:1/shop', '--schema', 'a"b'], /--schema is/],
])('fenbu outbox refuses %j', async (args, message) => {
  const { exitCode, stderr } = await fenbu('outbox', 'list', '--url', ...args)
  expect([exitCode, stderr]).toEqual([EXIT.USAGE, expect.stringMatching(message)])
  expect(stderr).not.toContain('s3cret')
})

it.each([
  ['outbox.publish', '40001'],
  ['tx.publish', 'TX_CONFLICT'],
])('above read committed, %s names the key that a concurrent transaction has used', async (way, code) => {
  const { url } = await openDatabase('postgres')
  const shop = new pg.Pool({
    connectionString: url,
    options: '-c default_transaction_isolation=serializable',
  })
  onTestFinished(() => shop.end())
  const { topics } = topicsOf()
  const transactions = await closing(connect({ log: url, databases: { shop }, service: 'shop', topics }))
  const outbox = await closing(openOutbox(shop, { service: 'shop', topics }))
  const given = [topics[1], 1, { key: 'customer-7' }]
  /** Takes the snapshot of the client's transaction, and then commits an event with the key in another. */
  const overtake = async (client) => {
    await client.query('select 1')
    await transactions.run({ independent: true }, (tx) => tx.publish(...given))
  }

  const ways = {
    'tx.publish': () =>
      transactions.run(async (tx) => {
        await overtake(await tx.use(shop))
        await tx.publish(...given)
      }),
    async 'outbox.publish'() {
      const client = await shop.connect()
      try {
        await client.query('begin')
        await overtake(client)
        await outbox.publish(client, ...given)
      } finally {
        client.release(true)
      }
    },
  }
  await expect(ways[way]()).rejects.toMatchObject({
    code,
    message: expect.stringMatching(/could not serialize.*步骤.*customer-7/),
  })
})

it('a role that may only insert into fenbu_event stores an event with its trace', async () => {
  const database = await openDatabase('postgres')
  await fenbu('schema', 'migrate', database.url, '--for', 'outbox')
  const url = await restrictedUrl('postgres', database)
  await database.query(`revoke select, update, delete on fenbu_event from ${new URL(url).username}`)
  startSdk()
  const { client, transaction } = await driver(url)
  const { topics } = topicsOf()
  const outbox = await closing(openOutbox(client, { service: 'shop', topics, relay: false }))

  const traceId = await inRequest(() => transaction((tx) => outbox.publish(tx, topics[0], 'a')))
  expect(await database.query('select event, trace from fenbu_event')).toEqual([
    { event: '"a"', trace: expect.stringContaining(traceId) },
  ])
})

it.each([
  ['delete', 'postgres'],
  ['delete', 'mysql'],
  ['select', 'mysql'],
])('a role that cannot %s on %s is refused an asynchronous check', async (privilege, dialect) => {
  const database = await openDatabase(dialect)
  await fenbu('schema', 'migrate', database.url, '--for', 'outbox')
  const url = await restrictedUrl(dialect, database)
  const { username, pathname } = new URL(url)
  await database.query(
    dialect === 'postgres'
      ? `revoke ${privilege} on fenbu_event from ${username}`
      : `revoke ${privilege} on ${pathname.slice(1)}.* from ${username}@'127.0.0.1'`,
  )
  const { client, transaction } = await driver(url)
  const plain = { name: 'plain', publish: async () => {}, checkOutboxEvent: (event) => event }
  const checked = {
    ...plain,
    name: 'checked',
    checkOutboxEvent: () => Promise.reject(new Error('invalid')),
  }
  const outbox = await closing(
    openOutbox(client, { service: 'shop', topics: [plain, checked], relay: false }),
  )

  await transaction(async (tx) => {
    await expect(outbox.publish(tx, checked, 1)).rejects.toThrow(/grant select, delete on \S*fenbu_event/)
    await outbox.publish(tx, plain, 2)
  })
  expect((await database.query('select event from fenbu_event')).map(({ event }) => String(event))).toEqual([
    '2',
  ])
})
