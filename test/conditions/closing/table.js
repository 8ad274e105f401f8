// `close` gives a silent engine about five seconds, and then nothing of the handle keeps the process alive.
//
// `open(url, network)` of a row gets the URL of its `engine` behind the network, and returns:
//   handle         the object to close
//   use()          a call that needs the engine
//   beneath        the clients that the handle was given or came from, which the application closes afterwards
//   verify(url)    for the condition `slow`: fails unless the cleanup has reached the engine at this direct URL
// `waitsMs` of a row is the sum of its documented waits, which keep their time. With `rejects`, `close` reports
// the silence with that code. With `ownsPools`, the handle is documented to end the application's pools.
// With `awaitsCall`, it is documented to wait for the call in flight, so the time counts from the end of that.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { given } from '../cell.js'
import { Network } from './network.js'
import { destroyApplicationPools, ignore } from './setups.js'

/** Five seconds of silence, one to end the connections, and a margin. */
const CLOSE_MS = 7_500
/** A socket lingers for up to a second. */
const EXIT_MS = 1_700
/** Below the timeout of any request. Three round trips take longer than a silent engine gets. */
const SLOW_MS = 2_000
const TICK_MS = 50

export const hasOwnTests = true

export const isPlace = ({ isInput, isFunction, id }) =>
  !isInput &&
  isFunction &&
  /\.(close|stop\w*|release|drain|deregister|withdraw|\[Symbol.asyncDispose\])$/.test(id)

const disposing = (...types) => types.map((type) => `${type}.[Symbol.asyncDispose]`)

export const reasons = {
  'it only calls `close`': disposing(
    'coordination CoordinationClient',
    'id IdSources',
    'id SnowflakeIds',
    'kv DataSets',
    'kv KvClient',
    'mq Channel',
    'mq Consumer',
    'nestjs FenbuTransport',
    'platform AsyncClosable',
    'protocols Changes',
    'registry WatchHandle',
    'rpc RpcClient',
    'rpc RpcServer',
    'rpc ServiceRegistration',
    'session Sessions',
    'transaction Transactions',
  ),
  'it is synchronous': [
    'platform BudgetShare.release',
    'platform Connection.drain',
    'platform Semaphore.release',
    'registry ServiceWatch.close',
  ],
  'it closes a local file': [
    'sql SqliteConnection.close',
    'server WriteAheadLog.*',
    'transaction FileWriter.close',
    'transaction Sqlite*',
    'transaction Wal.close',
  ],
  'it is a server that uses no engine': ['server EmbeddedServer.*', 'server FenbuServer.*', 'testing *'],
}

export function conditionsOf(row) {
  return row.conditions ?? ['idle', 'busy']
}

export async function check(row, condition) {
  const network = new Network()
  const direct = given[row.engine]
  const {
    handle,
    use = ignore,
    beneath = [],
    verify,
  } = await row.open(direct && (await network.to(direct)), network)
  await use()
  assert.ok(network.answers > 0, 'control: the engine has never answered')

  if (condition === 'slow') network.delayMs = SLOW_MS
  else network.silence()
  let call
  if (condition === 'busy') {
    call = Promise.resolve().then(use).catch(ignore)
    while (network.affected === 0) await sleep(TICK_MS)
  }

  // From here on, a `close` that lets the process exit before it has ended fails the cell.
  process.channel.unref()
  try {
    const closing = row.rejects ? assert.rejects(handle.close(), { code: row.rejects }) : handle.close()
    if (row.awaitsCall) await Promise.race([call, closing])
    await (condition === 'slow' ? closing : within(CLOSE_MS + (row.waitsMs ?? 0), 'close', closing))
    for (const client of beneath) await within(CLOSE_MS, 'the close of the client beneath', client.close())
    destroyApplicationPools(row)
    await within(EXIT_MS, 'the exit', once(process, 'beforeExit'))
  } finally {
    process.channel.ref()
  }

  // The network may not yet have read the end of a connection.
  await sleep(TICK_MS)
  assert.ok(network.affected > 0, 'control: nothing was sent to the engine')
  if (condition === 'slow') await verify(direct)
}

/** Counts ticks instead of reading the clock, so that a busy machine stretches the limit. */
export function within(limitMs, what, work) {
  return new Promise((resolve, reject) => {
    let waitedMs = 0
    const timer = setInterval(() => {
      waitedMs += TICK_MS
      if (waitedMs > limitMs)
        reject(new Error(`${what} takes over ${limitMs} ms: ${process.getActiveResourcesInfo()}`))
    }, TICK_MS).unref()
    work.finally(() => clearInterval(timer)).then(resolve, reject)
  })
}
