import fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  History,
  type HistoryEvent,
  type HistoryValue,
  historyFromNdjson,
  historyToEdn,
  historyToNdjson,
  operationsOf,
} from '../../../sim/simulator/index.ts'
import { parseEdn } from './edn-parser.ts'

function recorded(): History {
  let nowMs = 0
  const history = new History({ monotonicMs: () => nowMs++ })
  const [a, b] = [history.client(), history.client()]
  a.invoke('write', 'x', 1)
  b.invoke('read', 'x')
  a.returned()
  b.returned(1)
  a.invoke('cas', 'x', [1, 2])
  a.failed('unknown', 'connection lost')
  a.invoke('read', 'x')
  b.invoke('write', 'x', 3)
  b.failed('not-executed')
  return history
}

test('a history records the process, operation, time and result of each event', () => {
  expect(historyToNdjson(recorded().events)).toMatchInlineSnapshot(`
    "{"process":0,"type":"invoke","f":"write","key":"x","value":1,"time":0,"index":0}
    {"process":1,"type":"invoke","f":"read","key":"x","value":null,"time":1000000,"index":1}
    {"process":0,"type":"ok","f":"write","key":"x","value":null,"time":2000000,"index":2}
    {"process":1,"type":"ok","f":"read","key":"x","value":1,"time":3000000,"index":3}
    {"process":0,"type":"invoke","f":"cas","key":"x","value":[1,2],"time":4000000,"index":4}
    {"process":0,"type":"info","f":"cas","key":"x","value":"connection lost","time":5000000,"index":5}
    {"process":2,"type":"invoke","f":"read","key":"x","value":null,"time":6000000,"index":6}
    {"process":1,"type":"invoke","f":"write","key":"x","value":3,"time":7000000,"index":7}
    {"process":1,"type":"fail","f":"write","key":"x","value":null,"time":8000000,"index":8}
    "
  `)
})

test('failed operations are omitted, and indeterminate ones stay open', () => {
  const operations = operationsOf(recorded().events)
  expect(operations.map(({ f, argument, result, returnedAt }) => [f, argument, result, returnedAt])).toEqual([
    ['write', 1, null, 2],
    ['read', null, 1, 3],
    ['cas', [1, 2], undefined, Number.POSITIVE_INFINITY],
    ['read', null, undefined, Number.POSITIVE_INFINITY],
  ])
})

const events = fc
  .array(
    fc.record({
      process: fc.nat(),
      type: fc.constantFrom('invoke', 'ok', 'fail', 'info') satisfies fc.Arbitrary<HistoryEvent['type']>,
      f: fc.stringMatching(/^[a-z]+$/),
      key: fc.option(fc.string()),
      value: fc.jsonValue({ noUnicodeString: false }) as fc.Arbitrary<HistoryValue>,
      time: fc.nat(),
    }),
  )
  .map((drawn): HistoryEvent[] => drawn.map((event, index) => ({ ...event, index })))

test('a history that was written as lines of JSON is read again', () => {
  fc.assert(
    fc.property(events, (history) => {
      const written = JSON.parse(JSON.stringify(history)) as HistoryEvent[]
      expect(historyFromNdjson(historyToNdjson(history))).toEqual(written)
    }),
  )
})

test('a history that was written as EDN says the same to knossos and elle', () => {
  fc.assert(
    fc.property(events, (history) => {
      const lines = historyToEdn(history).split('\n').slice(0, -1)
      const invoked = history.filter(({ type }) => type === 'invoke')
      expect(lines.length).toBe(history.length)
      for (const { index, process, f, value, time } of invoked)
        expect(parseEdn(lines[index]!)).toEqual({
          ':process': process,
          ':type': ':invoke',
          ':f': `:${f}`,
          ':value': JSON.parse(JSON.stringify(value)),
          ':time': time,
          ':index': index,
        })
    }),
  )
})

test('Jepsen has the arguments again at the end, and a swap that found another value failed', () => {
  const history = new History({ monotonicMs: () => 0 })
  const client = history.client()
  const call = (f: string, argument: HistoryValue, result: HistoryValue): void => {
    client.invoke(f, null, argument)
    client.returned(result)
  }
  call('write', 1, null)
  call('cas', [1, 2], true)
  call('cas', [1, 3], false)
  call('read', null, 2)
  call('txn', [[':append', 'x', 1]], [[':append', 'x', 1]])
  const ends = historyToEdn(history.events)
    .split('\n')
    .filter((line) => line !== '' && !line.includes(':invoke'))
    .map((line) => /:type (:\w+), :f (:\w+), :value (.*), :time/.exec(line)?.slice(1).join(' '))
  expect(ends).toEqual([
    ':ok :write 1',
    ':ok :cas [1 2]',
    ':fail :cas [1 3]',
    ':ok :read 2',
    ':ok :txn [[:append "x" 1]]',
  ])
})

test.each([
  ['{"process":0', 'event 0 is not JSON'],
  ['[]\n3', 'event 0: process is undefined'],
  ['{"process":0,"type":"begin","f":"read"}', 'type is "begin"; allowed: invoke, ok, fail, info'],
  ['{"process":0,"type":"ok","f":1}', 'f is 1'],
])('%j is no history: %s', (text, message) => {
  expect(() => historyFromNdjson(text)).toThrow(message)
})

test.each([
  ['{"process":0,"type":"ok","f":"read"}', 'event 0: ok read of process 0, which has no pending operation'],
  [
    '{"process":0,"type":"invoke","f":"read"}\n{"process":0,"type":"invoke","f":"write"}',
    'event 1: invoke write of process 0, which has read of event 0 pending',
  ],
])('a process does one thing after another', (text, message) => {
  expect(() => operationsOf(historyFromNdjson(text))).toThrow(message)
})
