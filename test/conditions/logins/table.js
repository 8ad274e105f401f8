// A refused login is logged with the engine's reason, and shows in the status.
//
// `open(url, options)` of a row returns `use`, which needs the engine, and `problem`, which reads the status of
// a handle that has one. With `failsOnly`, the pool is the application's or the DAL's, and the reason is in the
// error of the call. With `isLoggedOnly`, there is always a logger, so no process warning may occur.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { inspect } from 'node:util'
import { defer, reports, until, withoutLogger } from '../cell.js'
import { changed, ENGINES, PASSWORD, startUntrustedServer } from './accounts.js'

/** A module has at most this many connections to one engine, and each reports a refusal once. */
const REPORTS_MAX = 4
const RETRY_MS = 100

export const isPlace = ({ id, isInput, isFunction }) =>
  !isInput && isFunction && /^\S+ (?:connect\w*|open\w+|\w+FromUrl|dialect|sharded|shards)$/.test(id)

export const reasons = {
  'it returns an OpenAPI document, and opens nothing': ['rpc openApi'],
  'it opens a file': ['rpc openDedupeLog', 'server openDiskLog', 'transaction openSqlite'],
  "its calls run on the application's own clients, and fail with their errors": ['dal shards'],
  'it has no login': ['kv connect'],
}

export function conditionsOf({ engine, failsOnly, isLoggedOnly, conditions }) {
  if (conditions) return conditions
  const { database, secure } = ENGINES[engine]
  return [
    'a wrong login',
    ...(database ? ['a wrong database'] : []),
    ...(secure ? ['an untrusted certificate'] : []),
    'a revoked login',
    ...(failsOnly || isLoggedOnly ? [] : ['no logger']),
  ]
}

export async function check(row, condition) {
  if (row.check) return row.check()
  const engine = ENGINES[row.engine]
  if (condition === 'an untrusted certificate')
    return checkFirstConnection(row, /certificate/, ...engine.secure(await startUntrustedServer(row.engine)))

  const account = await engine.open()
  if (condition === 'a revoked login') return checkRevocation(row, engine.login, account)
  if (condition === 'a wrong database')
    return checkFirstConnection(row, engine.database, changed(account.url, { pathname: '/typo' }))

  if (condition === 'no logger') withoutLogger()
  return checkFirstConnection(
    row,
    engine.login,
    changed(account.url, { username: 'typo', password: PASSWORD }),
  )
}

async function checkFirstConnection(row, reason, url, options = {}) {
  const errors = []
  let handle
  const opened = row.open(url, options).then(
    (opening) => {
      handle = opening
      keepUsing(handle, errors)
    },
    (error) => errors.push(error),
  )
  await expectReason(row, reason, errors)
  await opened
  await expectProblem(handle, reason)
}

async function checkRevocation(row, reason, { url, revoke, grant }) {
  const handle = await row.open(url, {})
  await handle.use()
  assert.deepEqual(refusals(/./), [], 'control: the account works')

  const errors = []
  await revoke()
  const use = keepUsing(handle, errors)
  await expectReason(row, reason, errors)
  await expectProblem(handle, reason)

  await grant()
  use.hasSucceeded = false
  await until('success after the grant', () => use.hasSucceeded)
  await until('end of the problem', () => !reason.test(textOf(handle.problem?.())))
}

/** Repeats the call until the end of the cell, as an application would. */
function keepUsing({ use }, errors) {
  const state = { hasSucceeded: false, hasEnded: false }
  defer(() => Object.assign(state, { hasEnded: true }))
  void (async () => {
    while (!state.hasEnded) {
      await use().then(
        () => Object.assign(state, { hasSucceeded: true }),
        (error) => errors.push(error),
      )
      await setTimeout(RETRY_MS)
    }
  })()
  return state
}

async function expectReason({ failsOnly, isLoggedOnly }, reason, errors) {
  if (failsOnly)
    return until(`error with ${reason}`, () => errors.some(({ message }) => reason.test(message)))

  await until(`report with ${reason}`, () => refusals(reason).length > 0)
  assert.ok(refusals(reason).length <= REPORTS_MAX, textOf(reports))
  if (isLoggedOnly) assert.ok(!textOf(reports).includes('FenbuConnection'), textOf(reports))
  assert.ok(!textOf(reports).includes(PASSWORD), textOf(reports))
}

async function expectProblem(handle, reason) {
  if (handle?.problem) await until(`status with ${reason}`, () => reason.test(textOf(handle.problem())))
}

function refusals(reason) {
  return reports
    .filter(({ event, type }) => event === 'connection.failed' || type === 'FenbuConnection')
    .filter(({ error, problem }) => reason.test(error?.message ?? problem))
}

function textOf(value) {
  return inspect(value, { depth: 6 })
}
