// A process vanishes inside a transaction without closing its connections, as a lost host does. A healthy
// process goes on with unrelated work at once. The server ends the transaction, and the healthy process takes
// the work over. At last the lost process resumes, and must neither crash nor repeat an effect.
//
// The columns of a row are its `clients`. Its `run(scenario)` makes the process vanish, and resolves with:
// - `unrelated(key)`: work that must not wait;
// - `takeOver()`: work that needs the lost locks. It is repeated after a failure;
// - `idleMs`: the exact limit of a transaction that runs a function of the application;
// - `isUnlimited`: true where the manual says that the locks stay. `report()` must then become true;
// - `verify()`: checks the data after the lost process has resumed.
//
// The connections of a `pg` pool have no error listener, except under Kysely in a row with `needsErrorListeners`.
import assert from 'node:assert/strict'
import { POSTGRES_ONLY, USUAL_CLIENTS } from './clients.js'
import { eventually, openScenario, TIMEOUT_MS } from './scenario.js'

export { reasons } from './reasons.js'
export const hasOwnTests = true

/** The documented limit of a transaction that has only fenbu's statements. */
const OWN_IDLE_MS = 30_000
/** Time by which a busy machine may delay an observation. */
const TOLERANCE_MS = 5_000

/** The functions of the modules that can use an SQL server. */
export const isPlace = ({ id, isInput, isFunction }) =>
  isFunction && !isInput && /^(dal|id|lock|registry|session|transaction|workflow) /.test(id)

export const conditionsOf = ({ engine, clients = USUAL_CLIENTS }) =>
  clients.filter((name) => engine === 'postgres' || !POSTGRES_ONLY.includes(name))

export async function check(row, client) {
  const scenario = await openScenario(row, client)
  const { network } = scenario
  let takeover
  try {
    const expected = await row.run(scenario)
    takeover = keepTrying(expected.takeOver)
    await checkUnrelated(network.cut, expected)

    if (expected.isUnlimited) {
      await checkBlocked(network.cut, expected, takeover)
      network.resume()
    } else {
      await checkLimit(network.cut, expected)
    }
    await eventually('takeover', () => takeover.isDone, 40_000).catch((error) => {
      throw Object.assign(error, { cause: takeover.error })
    })

    network.resume()
    await settled('end of the resumed call', scenario.lostWork)
    await expected.verify?.()
  } catch (error) {
    // The test shows this if the process crashes or hangs afterwards.
    console.error(error)
    throw error
  } finally {
    if (takeover) takeover.isStopped = true
    network.resume()
  }
}

async function checkUnrelated({ connection }, { unrelated }) {
  if (!unrelated) return
  const startMs = performance.now()

  // These keys sort before and after "lost", because InnoDB can lock the gap on either side.
  for (const key of ['ahead', 'next']) await settled('end of the unrelated work', unrelated(key))
  const hasWaited = connection.closedMs > startMs + TIMEOUT_MS
  assert(!hasWaited, 'unrelated work has waited until the server ended the transaction')
}

async function checkLimit({ atMs, wasInTransaction, connection }, { idleMs }) {
  if (idleMs) assert(wasInTransaction, 'control: no transaction was open')
  if (!wasInTransaction) return

  const leftMs = atMs + (idleMs ?? OWN_IDLE_MS) + TOLERANCE_MS - performance.now()
  await eventually('end of the transaction', () => connection.closedMs, leftMs)
  const openMs = connection.closedMs - atMs
  if (idleMs) assert(openMs > idleMs - TOLERANCE_MS, `the server ended the transaction after ${openMs} ms`)
}

async function checkBlocked({ wasInTransaction, connection }, { takeOver, report }, takeover) {
  if (report) await eventually('report of the blocked work', report)
  else assert(wasInTransaction, 'control: no transaction was open')

  assert.equal(connection.closedMs, undefined, 'the server has ended a session that has no limit')
  if (takeOver) assert(!takeover.isDone, 'control: the work was not blocked')
}

/** Repeats `work` until it succeeds, as a broker or a caller would. */
function keepTrying(work) {
  const state = { isDone: false, isStopped: false, error: undefined }
  const attempt = async () => {
    try {
      if (!state.isStopped) await work?.()
      state.isDone = true
    } catch (error) {
      state.error = error
    }
    return state.isDone
  }
  void eventually('takeover', attempt, Number.POSITIVE_INFINITY)
  return state
}

async function settled(what, promise) {
  let isSettled = false
  void Promise.allSettled([promise]).then(() => (isSettled = true))
  await eventually(what, () => isSettled, 40_000)
  await promise
}
