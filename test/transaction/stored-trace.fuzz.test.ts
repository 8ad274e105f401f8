import fc from 'fast-check'
import { expect, it } from 'vitest'
import { storedTraceOf, traceSuffix } from '../../src/transaction/outbox/stored-trace.ts'
import { effort, firstSeed } from '../effort.ts'

const RUNS = { seed: firstSeed, numRuns: Math.ceil(300 * effort) }
const texts = fc.string({ unit: 'binary' })
const events = fc.oneof(fc.json(), fc.constant('" \\t "'))
const traces = fc.dictionary(texts, texts, { minKeys: 1 })

it('a stored trace is read back, and does not change the event for a JSON parser', () => {
  const property = fc.property(events, traces, (event, trace) => {
    const stored = event + traceSuffix(trace)
    expect(storedTraceOf(stored)).toEqual(trace)
    expect(JSON.parse(stored)).toEqual(JSON.parse(event))
  })
  fc.assert(property, RUNS)
})

it('other white space after an event, or a part of a trace, is no trace', () => {
  const blanks = fc.string({ unit: fc.constantFrom(' ', '\t', '\n', '\r') })
  const parts = fc
    .tuple(traces.map(traceSuffix), fc.nat())
    .map(([suffix, length]) => suffix.slice(0, length % suffix.length))
  const property = fc.property(events, fc.oneof(blanks, parts), (event, suffix) => {
    expect(storedTraceOf(event + suffix)).toBeUndefined()
  })
  fc.assert(property, RUNS)
})
