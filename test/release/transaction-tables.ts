import { expect, onTestFinished } from 'vitest'
import { connect, listInDoubt, openSqlite } from '../../src/transaction/index.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { releasesSince } from './released-build.js'
import { defineStep, handleMessage, rowsOf, runKeyed } from './stored-state.js'

/** Checks that the current code finishes and honours all that `dying-coordinator.js` has left. */
export async function expectTablesOpenWhole(release, { log, urls }, orders, stock) {
  const databases = { released_orders: orders, released_stock: stock }
  const balances = async (database) =>
    Object.fromEntries(
      (await rowsOf(database, 'select name, balance from account')).map((row) => [row.name, row.balance]),
    )
  for (const database of [orders, stock]) expect((await balances(database)).transfer).toBe(100)
  expect(await listInDoubt({ log, databases })).toContainEqual(
    expect.objectContaining({ state: 'committed' }),
  )

  const hasEventOptions = releasesSince('cb9c403').includes(release)
  if (hasEventOptions) for (const database of [orders, stock]) await postponeDelayedEvent(release, database)

  const hasFailures = releasesSince('ee3025e4').includes(release)
  if (hasFailures) await expectRecordedFailures(urls)

  const [events, delayed, keyed, duplicateFlags] = [[], [], [], []]
  const topic = { name: 'sold', publish: async (event, { at }) => void (at ? delayed : events).push(event) }
  const orderedTopic = {
    name: 'steps',
    ordered: true,
    async publish(event, { key, mayBeDuplicate }) {
      keyed.push([key, event])
      duplicateFlags.push(mayBeDuplicate)
    },
  }
  for (const database of [orders, stock]) {
    const transactions = await connect({
      log,
      databases,
      service: 'shop',
      topics: [topic, orderedTopic],
      keys: { database },
      timeoutMs: 60_000,
    })
    onTestFinished(() => transactions.close())
    defineStep(transactions, stock)
    expect(await runKeyed(transactions, database, topic, 'second result')).toBe('first result')
    await handleMessage(transactions, database)
  }

  // The transfer is committed, the saga is compensated, and neither the keyed run nor the message ran again.
  await expect.poll(() => balances(orders)).toEqual({ transfer: 90, saga: 100, keyed: 1, handled: 1 })
  await expect.poll(() => balances(stock)).toEqual({ transfer: 110, saga: 100, keyed: 1, handled: 1 })
  await expect.poll(() => events).toEqual([{ sku: '键盘' }, { sku: '键盘' }])
  await expect.poll(() => listInDoubt({ log, databases })).toEqual([])
  if (!hasEventOptions) return
  await expect.poll(() => delayed).toEqual(['delayed', 'delayed'])
  await expect
    .poll(() => keyed)
    .toEqual([
      ['订单-1', 'created'],
      ['订单-1', 'paid'],
    ])
  // The rows of these events show that the release had leased them, so the broker may have a copy.
  if (hasFailures) expect(duplicateFlags).toEqual([true, true])
}

/** The same for the SQLite files `orders.db` and `stock.db` in a directory. */
export async function expectFilesOpenWhole(release, directory, log) {
  const names = ['orders', 'stock']
  const files = await Promise.all(names.map((name) => openFile(directory, name)))
  for (const file of files) await renewRows(file)
  const urls = names.map((name) => `sqlite:${directory}/${name}.db`)
  await expectTablesOpenWhole(release, { log, urls }, ...files)
}

export async function openFile(directory, name) {
  const file = await openSqlite(`sqlite:${directory}/${name}.db`)
  onTestFinished(() => file.close())
  return file
}

/** The events that the release could not publish are listed with its attempts and its error. */
async function expectRecordedFailures(urls) {
  const targets = urls.flatMap((url, at) => ['--url', `database${at}=${url}`])
  const events = JSON.parse((await fenbu('outbox', 'list', '--failed', '--json', ...targets)).stdout)
  expect(events.map(({ topic }) => topic).sort()).toEqual(['sold', 'sold', 'sold', 'sold', 'steps'])
  for (const { attempts, lastError } of events) {
    expect(attempts).toBeGreaterThan(0)
    expect(lastError).toContain('the broker is down')
  }
}

/** Keys and barrier rows expire, and the fixtures grow older: this dates them now. */
export async function renewRows(database) {
  for (const table of ['fenbu_key', 'fenbu_barrier'])
    await database.query(`update ${table} set made_ms = ${Date.now()}`)
}

/** The stored time has passed since the fixture was written: this moves it to tomorrow. */
async function postponeDelayedEvent(release, database) {
  const tomorrowMs = Date.now() + 86_400_000
  if (releasesSince('f7a939bc').includes(release)) {
    await database.query(
      `update fenbu_event set deliver_at_ms = ${tomorrowMs} where deliver_at_ms is not null`,
    )
    return
  }

  const [{ options }] = await rowsOf(database, `select options from fenbu_event where key_hash is null`)
  const later = String(options).replace(/\d{13}/, `${tomorrowMs}`)
  await database.query(`update fenbu_event set options = '${later}' where key_hash is null`)
}
