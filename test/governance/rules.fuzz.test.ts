import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { RuleBook } from '../../src/governance/core/index.ts'
import { RulesError } from '../../src/governance/index.ts'

/** Uses every field of a rule; any client with write access can change any of them. */
const DOCUMENT = {
  format: 1,
  note: 'for people',
  rules: [
    { service: 'order', method: 'buy', limit: { type: 'token-bucket', perSecond: 500, keysMax: 100 } },
    {
      service: 'order',
      limit: [{ type: 'sliding-window', permits: 5, windowMs: 1_000 }],
      bulkhead: { maxConcurrent: 5 },
    },
    { service: 'stock', timeoutMs: 800, retries: { max: 1, ratio: 0.1 }, balancer: 'least-active' },
    { service: 'st*', breaker: { slowCallMs: 300 }, priority: 'low', adaptive: { maxLimit: 50 } },
    { service: 'stock', method: 'look*', fallback: { type: 'last-good', maxAgeMs: 60_000 } },
    { service: 'price', mock: { type: 'value', value: { fen: 1 } } },
    {
      service: 'user',
      routing: [{ when: { metadata: { tenant: 'a' } }, to: [{ version: '1', weight: 5 }], ifNone: 'all' }],
    },
    { side: 'provider', service: 'stock', shedding: { loadedDelayMs: 100 }, note: 'why' },
  ],
}

const KEYS = ['__proto__', 'constructor', 'toString', 'service', 'limit', 'type', 'perSecond', 'weight', '']
const odd = fc.oneof(
  fc.jsonValue(),
  fc.constantFrom(-1, 0, 1e308, 2 ** 53, 0.1, '', '*', '^', 'NaN', null, [], {}, [[]]),
)

describe('a document of rules', () => {
  it('is taken, or refused with the path of each problem, whatever was changed in it', () => {
    const changes = fc.array(fc.tuple(fc.nat(), fc.constantFrom('value', 'key', 'gone'), odd, fc.nat()), {
      minLength: 1,
      maxLength: 3,
    })
    let taken = 0
    fc.assert(
      fc.property(changes, (some) => {
        const document = structuredClone(DOCUMENT)
        for (const [at, what, drawn, key] of some) {
          // A later change may be made inside of it, and a constant is drawn more than once.
          const value = structuredClone(drawn)
          const places = placesOf(document)
          const [holder, name] = places[at % places.length]!
          if (what === 'value') holder[name] = value
          else if (what === 'gone') delete holder[name]
          else define(holder, KEYS[key % KEYS.length]!, value)
        }
        if (read(JSON.stringify(document))) taken++
      }),
      { numRuns: 1_000 },
    )
    expect(taken).toBeGreaterThan(50)
  })

  it('is refused as a whole if it is arbitrary JSON or text', () => {
    fc.assert(fc.property(fc.oneof(fc.json(), fc.string()), (text) => void expect(read(text)).toBe(false)))
  })
})

/** True if the document was accepted. An accepted one must give settings for every call. */
function read(text: string): boolean {
  let book: RuleBook
  try {
    book = RuleBook.parse(text)
  } catch (error) {
    if (!(error instanceof RulesError)) throw error
    expect(error.problems.length).toBeGreaterThan(0)
    for (const { path, reason } of error.problems) expect(reason).toContain(path)
    return false
  }
  for (const service of ['order', 'stock', '__proto__', 'constructor'])
    book.rulesFor({ side: 'consumer', service, method: 'look', group: 'default' })
  return true
}

/** Every member of every object and list in it, with what holds it. */
function placesOf(value: object): [Record<string, unknown>, string][] {
  return Object.entries(value).flatMap(([name, inner]) => [
    [value as Record<string, unknown>, name],
    ...(typeof inner === 'object' && inner !== null ? placesOf(inner) : []),
  ])
}

/** As JSON would, also where the name is `__proto__`. */
function define(holder: object, name: string, value: unknown): void {
  Object.defineProperty(holder, name, { value, enumerable: true, configurable: true, writable: true })
}
