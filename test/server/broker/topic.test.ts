import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { EMPTY_TABLE } from '../../../src/protocols/amqp/index.ts'
import { wordsOf } from '../../../src/server/broker/core/exchange-types/key-positions.ts'
import { topic } from '../../../src/server/broker/core/exchange-types/topic.ts'
import type { Binding } from '../../../src/server/broker/core/topology/binding.ts'

describe('a topic exchange', () => {
  it('finds each pattern once that one of the keys matches', () => {
    const text = fc
      .array(fc.constantFrom('a', 'b', '', '*', '#'), { maxLength: 5 })
      .map((words) => words.join('.'))
    fc.assert(
      fc.property(fc.array(text), fc.array(text, { minLength: 1, maxLength: 3 }), (patterns, keys) => {
        const wanted = patterns.filter((pattern) =>
          keys.some((key) => matches(wordsOf(pattern), wordsOf(key))),
        )
        expect(found(patterns, keys).sort()).toEqual(wanted.sort())
      }),
      { numRuns: 1_000 },
    )
  })

  it('is not kept busy by patterns that match in countless ways', () => {
    // Backtracking, or even trying each pair of positions in a key, would take minutes here.
    const patterns = Array.from({ length: 700 }, (_, i) => `#.${i}${'.#'.repeat(120)}`)
    expect(found(patterns, [patterns.map((_, i) => i).join('.')])).toHaveLength(700)
  })
})

function found(patterns: readonly string[], keys: readonly string[]): string[] {
  const matcher = topic.matcher()
  for (const routingKey of patterns) matcher.add({ routingKey } as Binding)
  const matched: string[] = []
  matcher.match(keys, EMPTY_TABLE, ({ routingKey }) => matched.push(routingKey))
  return matched
}

/** AMQP 0-9-1 §3.1.3.3, word by word. */
function matches(pattern: readonly string[], key: readonly string[]): boolean {
  const [first, ...rest] = pattern
  if (first === undefined) return key.length === 0
  if (first === '#') return matches(rest, key) || (key.length > 0 && matches(pattern, key.slice(1)))
  return key.length > 0 && (first === '*' || first === key[0]) && matches(rest, key.slice(1))
}
