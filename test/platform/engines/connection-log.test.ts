import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, it, onTestFinished, vi } from 'vitest'
import { describeError } from '../../../src/platform/base/index.ts'
import { loginRefusalOf, withAccessReason } from '../../../src/platform/engines/index.ts'
import { ConnectionLog } from '../../../src/platform/engines/shared.ts'

const failure = (code, message = '', more = {}) => Object.assign(new Error(message), { code }, more)
const UNREACHABLE = failure('ECONNREFUSED')
const WRONG_PASSWORD = failure('28P01')
const NO_DATABASE = failure('3D000')

/** Runs the steps without a logger and with one. Returns the process warnings of the first run and the records of the second. */
function reportsOf(steps) {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => emitWarning.mockRestore())
  steps(new ConnectionLog('postgres', 'url'))
  const warnings = emitWarning.mock.calls.map(([text]) => text)

  const records = []
  const record = ({ fields }) => records.push([fields.event, fields.error?.code])
  subscribe('fenbu:log', record)
  onTestFinished(() => void unsubscribe('fenbu:log', record))
  steps(new ConnectionLog('postgres', 'url'))
  return { warnings, records }
}

const warningOf = (error) => `cannot connect to url: ${describeError(error)}`

it('logs the first failure and each kind of refusal once, while a database is being created', () => {
  const { warnings, records } = reportsOf((log) => {
    for (const error of [UNREACHABLE, WRONG_PASSWORD, NO_DATABASE]) {
      for (let attempt = 0; attempt < 3; attempt++) log.failed(error)
      expect(log.problem).toBe(error)
    }
    log.connected()
    expect(log.problem).toBeUndefined()
  })

  expect(records).toEqual([
    ['connection.failed', 'ECONNREFUSED'],
    ['connection.failed', '28P01'],
    ['connection.failed', '3D000'],
    ['connection.restored', undefined],
  ])
  expect(warnings).toEqual([WRONG_PASSWORD, NO_DATABASE].map(warningOf))
})

it('logs a refusal during each outage, and warns of it only once', () => {
  const { warnings, records } = reportsOf((log) => {
    for (let outage = 0; outage < 2; outage++) {
      log.connected()
      log.lost()
      log.failed(UNREACHABLE)
      log.failed(WRONG_PASSWORD)
    }
  })

  expect(records.filter(([event]) => event === 'connection.failed')).toEqual([
    ['connection.failed', '28P01'],
    ['connection.failed', '28P01'],
  ])
  expect(warnings).toEqual([warningOf(WRONG_PASSWORD)])
})

it.each([
  [true, failure('08P01', 'no such database: shop')],
  [true, failure('42501', 'permission denied for database "shop"')],
  [true, failure('ER_BAD_DB_ERROR', '', { errno: 1049 })],
  [true, new Error('wrapped', { cause: withAccessReason(failure('ENGINE_REFUSED'), 'unknown-token') })],
  [false, withAccessReason(failure('ENGINE_REFUSED'), 'token-denied')],
  [false, failure('ENGINE_REFUSED', 'etcd://a refuses kv/put: the key is "a: WRONGPASS " (HTTP status 401)')],
  [true, failure(undefined, 'WRONGPASS invalid username-password pair', { name: 'ReplyError' })],
  [false, failure('42501', 'permission denied for table orders')],
  [false, failure('57P03', 'the database system is starting up')],
])('is a refused login: %s for %s', (isRefusal, error) => {
  expect(loginRefusalOf(error) !== undefined).toBe(isRefusal)
})
