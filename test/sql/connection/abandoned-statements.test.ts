import { expect, it, onTestFinished, vi } from 'vitest'
import { noAnswerWithin } from '../../../src/platform/engines/index.ts'
import { AbandonedStatements } from '../../../src/sql/connection/index.ts'

const failing = (fields) => () => Promise.reject(Object.assign(new Error('failed'), fields))
const listing = (text, ageMs) => async () => [{ text, ageMs }]

/** Abandons a statement that was sent 10 s ago. The second check finds nothing. */
function abandon(firstCheck) {
  const list = vi.fn(async () => []).mockImplementationOnce(firstCheck)
  const statements = new AbandonedStatements(list)
  onTestFinished(() => statements.close())
  const ended = statements.untilEnded((text) => text === 'commit', performance.now() - 10_000)
  return { list, statements, ended }
}

it.each([
  ['lists it', listing('commit', 10_000)],
  ['does not answer', () => Promise.reject(noAnswerWithin(5_000))],
  ['accepts no connection of mysql2 in time', failing({ code: 'ETIMEDOUT' })],
  ['accepts no connection of pg in time', failing({ message: 'timeout expired' })],
  ['has no free connection', failing({ errno: 1040 })],
])('a statement counts while the server %s', async (_, firstCheck) => {
  const { list, ended } = abandon(firstCheck)
  await ended
  expect(list).toHaveBeenCalledTimes(2)
})

it.each([
  ['lists only another text', listing('select 1', 10_000)],
  ['lists only a later statement with its text', listing('commit', 100)],
  ['is down', failing({ code: 'ECONNREFUSED' })],
  ['denies the list', failing({ code: '42501' })],
])('a statement stops counting if the server %s', async (_, firstCheck) => {
  const { list, ended } = abandon(firstCheck)
  await ended
  expect(list).toHaveBeenCalledTimes(1)
})

it('a close ends the wait and the checks', async () => {
  const { list, statements, ended } = abandon(() => new Promise(() => {}))
  statements.close()
  await Promise.all([ended, statements.untilEnded(() => true, 0)])
  expect([statements.count, list.mock.calls.length]).toEqual([0, 1])
})
