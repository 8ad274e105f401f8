import { expect, it, onTestFinished, vi } from 'vitest'
import { loginRefusalOf, withAccessReason } from '../../../src/platform/engines/index.ts'
import { ConnectionLog } from '../../../src/platform/engines/shared.ts'
import * as telemetry from '../../../src/platform/telemetry/log.ts'

const failure = (code, message = '', more = {}) => Object.assign(new Error(message), { code }, more)
const UNREACHABLE = failure('ECONNREFUSED')
const WRONG_PASSWORD = failure('28P01')
const NO_DATABASE = failure('3D000')

/** Takes the records in front of the log, where `log` and `logOrWarn` can be told apart. */
function recordedLog() {
  const records = []
  for (const name of ['log', 'logOrWarn']) {
    const spy = vi.spyOn(telemetry, name)
    spy.mockImplementation(
      (event, { url, error }) => url === 'url' && records.push([name, event, error?.code]),
    )
    onTestFinished(() => spy.mockRestore())
  }
  return { log: new ConnectionLog('postgres', 'url'), records }
}

it('logs the first failure and each kind of refusal once, while a database is being created', () => {
  const { log, records } = recordedLog()
  for (const error of [UNREACHABLE, WRONG_PASSWORD, NO_DATABASE]) {
    for (let attempt = 0; attempt < 3; attempt++) log.failed(error)
    expect(log.problem).toBe(error)
  }
  log.connected()

  expect(log.problem).toBeUndefined()
  expect(records).toEqual([
    ['log', 'connection.failed', 'ECONNREFUSED'],
    ['logOrWarn', 'connection.failed', '28P01'],
    ['logOrWarn', 'connection.failed', '3D000'],
    ['log', 'connection.restored', undefined],
  ])
})

it('logs a refusal during each outage, and warns of it only once', () => {
  const { log, records } = recordedLog()
  for (let outage = 0; outage < 2; outage++) {
    log.connected()
    log.lost()
    log.failed(UNREACHABLE)
    log.failed(WRONG_PASSWORD)
  }
  expect(records.filter(([, event]) => event === 'connection.failed')).toEqual([
    ['logOrWarn', 'connection.failed', '28P01'],
    ['log', 'connection.failed', '28P01'],
  ])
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
