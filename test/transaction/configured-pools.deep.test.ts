import { describe, onTestFinished } from 'vitest'
import { PostgresDecisionLog } from '../../src/transaction/log/postgres/decision-log.ts'
import { configuredPg, mysqlWithArrays, mysqlWithNestedTables, pgWithOwnParsers } from './configured-pools.ts'
import { itIsALogOfDecisions } from './decisions-contract.ts'
import { itKeepsMessages, itPassesOpenTransactions } from './messages-contract.ts'
import { itIsASagaLog } from './saga-log-contract.ts'
import { itTakesPartForCallers } from './services-contract.ts'

describe.each([
  ['pg with its own type parsers', () => pgWithOwnParsers()],
  ['mysql2 with rows as arrays and big numbers as strings', mysqlWithArrays],
  ['mysql2 with nested tables and a typeCast function', mysqlWithNestedTables],
])('a pool of %s', (_, open) => {
  const handle = async () => (await open()).handle
  itKeepsMessages(handle)
  itPassesOpenTransactions(handle)
})

describe('a participant of another service, under global type parsers', () => {
  itTakesPartForCallers(async () => (await pgWithOwnParsers('read committed')).handle)
})

describe('a log under global type parsers, a search_path and a serializable default', () => {
  itIsALogOfDecisions(async () => {
    const { url, plain } = await configuredPg('serializable')
    const later = (ms) =>
      plain(`update fenbu_coordinator set lease_ends = lease_ends - ${ms} * interval '1 ms'`)
    return { log: url, later }
  })

  itIsASagaLog(async () => {
    const { url, plain } = await configuredPg('serializable')
    const decisions = await PostgresDecisionLog.open(url, [], 10_000)
    onTestFinished(() => decisions.close())
    const later = (ms) => plain(`update fenbu_saga set due_ms = due_ms - ${ms}, begun_ms = begun_ms - ${ms}`)
    return { log: decisions.sagas, later }
  })
})
