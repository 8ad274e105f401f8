import fc from 'fast-check'
import { expect, it } from 'vitest'
import { converted } from '../../src/outbox/store/old-rows.ts'
import { effort, firstSeed } from '../effort.ts'
import { traceSuffix } from './event-rows.ts'

const RUNS = { seed: firstSeed, numRuns: Math.ceil(300 * effort) }
const texts = fc.string({ unit: 'binary' })
const events = fc.oneof(fc.json(), fc.constant('" \\t "'))
const traces = fc.dictionary(texts, texts, { minKeys: 1 })

const convertedRow = (event: string) => converted({ topic: 'placed', options: '{}', leases: '0', event })

it('the trace after the event of an old row is converted, and the event stays the same', () => {
  const property = fc.property(events, traces, (event, trace) => {
    const row = convertedRow(event + traceSuffix(trace))
    expect([JSON.parse(row.trace), row.event]).toEqual([trace, event])
  })
  fc.assert(property, RUNS)
})

it('other white space after an event, or a part of a trace, is no trace', () => {
  const blanks = fc.string({ unit: fc.constantFrom(' ', '\t', '\n', '\r') })
  const parts = fc
    .tuple(traces.map(traceSuffix), fc.nat())
    .map(([suffix, length]) => suffix.slice(0, length % suffix.length))
  const property = fc.property(events, fc.oneof(blanks, parts), (event, suffix) => {
    expect(convertedRow(event + suffix)).toMatchObject({ event, trace: null })
  })
  fc.assert(property, RUNS)
})
