import { expect, it } from 'vitest'
import { plainRows } from '../../../src/sql/clients/internal.ts'
import { resultColumnsOf } from '../../../src/sql/clients/result-columns.ts'

it.each([
  ['select message_id, e.topic, epoch::text from e', ['message_id', 'topic', 'epoch']],
  [
    `select coalesce((select a, b from c), ', from') as "hasLog", 1, f(x) where y`,
    ['hasLog', undefined, undefined],
  ],
  ['with due as (select a from t) update t set b = 1 returning c, cast(d as text) as e', ['c', 'e']],
  ['insert into t select a from u on conflict do nothing returning b', ['b']],
  ['select /*M! @@a, */ /*!80000 @@b */ as value', ['value']],
  ['select a; select from t', []],
  ['xa recover', []],
])('the columns of %s', (text, columns) => {
  expect(resultColumnsOf(text)).toEqual(columns)
})

const TEXT = 'select message_id, due_ms + 1 as due_ms, key_hash from fenbu_event'

it.each([
  ['unchanged', { message_id: 'a', due_ms: 1, key_hash: null }],
  ['in camel case', { messageId: 'a', dueMs: 1n, keyHash: undefined }],
  ['with any other names', { Z: 'a', Y: 1, X: null }],
  ['as an array', [Buffer.from('a'), 1, null]],
  ['by table', { fenbu_event: { message_id: 'a', key_hash: null }, '': { due_ms: 1 } }],
])('reads a row that the client returns %s', (_, row) => {
  expect(plainRows([row], TEXT)).toEqual([{ message_id: 'a', due_ms: 1, key_hash: null }])
})

it.each([
  [{ messageId: 'a', dueMs: 1 }, '2 values for 3 columns'],
  [{ message_id: { a: 1 }, due_ms: 1, key_hash: null }, 'parsed the column message_id'],
])('refuses the row %j', (row, message) => {
  expect(() => plainRows([row], TEXT)).toThrow(message)
})
