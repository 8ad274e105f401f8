import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { diffRules, RuleBook } from '../../src/governance/core/index.ts'
import { type EffectiveRules, type Rule, type RuleDocument, RulesError } from '../../src/governance/index.ts'

const document = (...rules: Rule[]): RuleDocument => ({ format: 1, rules })
const LIMIT = { type: 'token-bucket', perSecond: 100 } as const

describe('rules', () => {
  it('take each field of a call from the most specific rule that has it', () => {
    const book = RuleBook.of(
      document(
        { timeoutMs: 1_000, priority: 'low' },
        { service: 'order', timeoutMs: 800, balancer: 'random' },
        { service: 'order', method: 'find*', timeoutMs: 300 },
        { service: 'order', method: 'findAll', timeoutMs: 500 },
        { service: 'ord*', group: 'cn', timeoutMs: 1 },
        { service: 'order', group: 'cn', timeoutMs: 700 },
      ),
    )
    const said = (service: string, method: string, group = 'default'): EffectiveRules =>
      book.rulesFor({ side: 'consumer', service, method, group })
    expect(said('stock', 'look')).toEqual({ timeoutMs: 1_000, priority: 'low' })
    expect(said('order', 'buy')).toEqual({ timeoutMs: 800, balancer: 'random', priority: 'low' })
    expect(said('order', 'buy', 'cn').timeoutMs).toBe(700)
    expect(said('orders', 'buy', 'cn').timeoutMs).toBe(1)
    expect(said('order', 'findOne', 'cn').timeoutMs).toBe(300)
    expect(said('order', 'findAll').timeoutMs).toBe(500)
    expect(said('order', 'buy')).toBe(said('order', 'buy'))
  })

  it('do not depend on their order', () => {
    const names = fc.option(fc.constantFrom('a', 'ab', 'abc', 'a*', 'ab*'), { nil: undefined })
    const selectors = fc.uniqueArray(fc.record({ service: names, method: names, group: names }), {
      selector: (one) => JSON.stringify(one),
      minLength: 1,
      maxLength: 30,
    })
    fc.assert(
      fc.property(selectors, fc.infiniteStream(fc.nat()), (chosen, random) => {
        const rules = chosen.map((selector, at) => ({ ...defined(selector), timeoutMs: at + 1 }))
        const order = rules.map((rule) => ({ rule, at: random.next().value as number }))
        const shuffled = order.sort((one, other) => one.at - other.at).map(({ rule }) => rule)
        const [one, other] = [RuleBook.of(document(...rules)), RuleBook.of(document(...shuffled))]
        for (const service of ['a', 'ab', 'abc'])
          for (const method of ['a', 'ab', 'x'])
            for (const group of ['ab', 'y']) {
              const target = { side: 'consumer', service, method, group } as const
              expect(one.rulesFor(target)).toEqual(other.rulesFor(target))
            }
      }),
    )
  })

  it('are of one side: what a consumer does, and what a provider does', () => {
    const book = RuleBook.of(
      document({ limit: LIMIT }, { side: 'provider', bulkhead: { maxConcurrent: 5 }, shedding: {} }),
    )
    const target = { service: 'order', method: 'buy', group: 'default' }
    expect(Object.keys(book.rulesFor({ side: 'consumer', ...target }))).toEqual(['limits'])
    expect(Object.keys(book.rulesFor({ side: 'provider', ...target }))).toEqual(['bulkhead', 'shedding'])
  })

  it('come back with all defaults filled in', () => {
    const book = RuleBook.of(document({ breaker: {}, limit: [LIMIT], retries: { max: 1 } }))
    const said = book.rulesFor({ side: 'consumer', service: 'order', method: 'buy', group: 'default' })
    expect(said.breaker).toMatchObject({ windowMs: 10_000, minCalls: 20, openMs: 5_000, probes: 5 })
    expect(said.limits).toEqual([{ ...LIMIT, burst: 100, keysMax: undefined }])
    expect(said.retries).toEqual({ max: 1, ratio: 0.2, minPerSecond: 10, windowMs: 10_000 })
  })

  it.each<[unknown, string]>([
    [undefined, 'document is undefined; allowed: an object'],
    [{ rules: [] }, 'document.format is undefined; allowed: 1'],
    [{ format: 2, rules: [] }, 'document.format is 2; allowed: 1'],
    [{ format: 1, rules: {} }, 'document.rules is an object; allowed: a list of up to 1000 rules'],
    [{ format: 1, rules: [], rulez: [] }, 'there is no option "rulez"'],
    [document({ service: 'order' }), 'rules[0]: it selects calls but sets nothing for them'],
    [
      document({ service: '*', timeoutMs: 1 }),
      'rules[0].service is "*"; allowed: a name, or left out for any',
    ],
    [document({ service: 'a*b', timeoutMs: 1 }), 'a * only at the end'],
    [document({ service: 7 as never, timeoutMs: 1 }), 'rules[0].service is 7'],
    [document({ timeout: 1 } as never), 'rules[0]: there is no option "timeout"'],
    [document({ limit: [LIMIT, { ...LIMIT, perSecond: -1 }] }), 'rules[0].limit[1].perSecond is -1'],
    [document({ breaker: { minCalls: 9, windowCalls: 5 } }), 'rules[0].breaker: minCalls is 9'],
    [document({ side: 'provider', breaker: {} }), 'rules[0]: breaker is not for side provider'],
    [document({ shedding: {} }), 'rules[0]: shedding is not for side consumer'],
    [document({ retries: { max: 11 } }), 'rules[0].retries.max is 11; allowed: a whole number from 0 to 10'],
    [document({ balancer: 'fastest' as never }), 'rules[0].balancer is "fastest"'],
    [
      document({ routing: [{ to: [{ vers: '1' } as never] }] }),
      'rules[0].routing: rules[0].to[0]: there is no option "vers"',
    ],
    [document({ fallback: { type: 'call' } as never }), 'rules[0].fallback.type is "call"'],
    [document({ mock: { type: 'last-good' } as never }), 'rules[0].mock.type is "last-good"'],
    [document({ timeoutMs: 100, breaker: { slowCallMs: 100 } }), 'every slow call would time out first'],
    [
      document(
        { service: 'order', timeoutMs: 1 },
        { limit: LIMIT },
        { service: 'order', balancer: 'random' },
      ),
      'rules[2]: it selects the same calls to order.* as rules[0]; make them one',
    ],
  ])('%j are refused, with the path and the reason', (input, message) => {
    expect(() => RuleBook.of(input)).toThrow(message)
    expect(() => RuleBook.of(input)).toThrow(RulesError)
  })

  it('have all their problems reported at once, each with its path', () => {
    const error = caught(() =>
      RuleBook.of(document({ timeoutMs: 0 }, { limit: { ...LIMIT, burst: 'x' as never } })),
    )
    expect(error).toMatchObject({
      code: 'GOVERNANCE_RULES_INVALID',
      problems: [{ path: 'rules[0].timeoutMs' }, { path: 'rules[1].limit.burst' }],
    })
  })

  it.each<Rule>([
    { service: 'order', limit: { type: 'token-bucket', perSecond: 0 } },
    { service: 'order', limit: [LIMIT, { type: 'sliding-window', permits: 0 }] },
    { service: 'order', side: 'provider', bulkhead: { maxConcurrent: 0 } },
  ])('%j reject every call, and are taken only if that is meant', (rule) => {
    const error = caught(() => RuleBook.of(document(rule)))
    expect(error).toMatchObject({ code: 'GOVERNANCE_RULES_REJECT_ALL' })
    expect(String(error)).toContain('order.* would be refused')
    expect(RuleBook.of({ ...document(rule), force: true }).document.rules).toEqual([rule])
  })
})

describe('rules as text', () => {
  it.each<[string, string, string]>([
    ['half a document', '{"format":1,"rules":[', 'it is not JSON'],
    ['UTF-16, as some shells write', `\ufffd\ufffd${[...'{"format":1}'].join('\0')}\0`, 'save it as UTF-8'],
    ['a bomb of brackets', '['.repeat(100_000), 'nested deeper than 32 levels'],
    [
      'a prototype',
      '{"format":1,"rules":[{"fallback":{"type":"value","value":{"__proto__":{}}}}]}',
      '__proto__',
    ],
    ['too much', `"${'x'.repeat(300_000)}"`, '300002 characters long'],
    ['one long quotation', '"\\"'.repeat(80_000), 'it is not JSON'],
  ])('that are %s are refused', (_, text, message) => {
    expect(() => RuleBook.parse(text)).toThrow(message)
  })

  it('are taken or refused with a RulesError, whatever they are', () => {
    const almost = fc.record({
      format: fc.constant(1),
      rules: fc.array(
        fc.dictionary(
          fc.constantFrom('service', 'method', 'limit', 'breaker', 'bulkhead', 'retries', 'fallback', 'side'),
          fc.oneof(fc.jsonValue({ maxDepth: 3 }), fc.constantFrom({}, LIMIT, 'consumer')),
        ),
      ),
    })
    fc.assert(
      fc.property(fc.oneof(almost, fc.jsonValue()), (value) => {
        const text = JSON.stringify(value)
        const error = caught(() => RuleBook.parse(text))
        if (error !== undefined) expect(error).toBeInstanceOf(RulesError)
      }),
      { numRuns: 2_000 },
    )
    fc.assert(
      fc.property(fc.string(), (text) => {
        expect(caught(() => RuleBook.parse(text))).toBeInstanceOf(RulesError)
      }),
    )
  })
})

describe('the difference of two documents', () => {
  it('is described rule by rule', () => {
    const before = document(
      { service: 'order', limit: LIMIT, timeoutMs: 800 },
      { service: 'stock', method: 'look', breaker: {} },
    )
    const after: RuleDocument = {
      format: 1,
      force: true,
      rules: [
        { service: 'mail', group: 'cn', side: 'provider', bulkhead: { maxConcurrent: 4 } },
        { service: 'order', limit: { ...LIMIT, perSecond: 50 }, balancer: 'random' },
      ],
    }
    expect(diffRules(before, after)).toEqual([
      'calls to stock.look: the rule is removed (breaker {})',
      'calls served by mail.* of group cn: a new rule (bulkhead.maxConcurrent 4)',
      'calls to order.*: timeoutMs is removed (was 800)',
      'calls to order.*: limit.perSecond changes from 100 to 50',
      'calls to order.*: balancer is now "random"',
      'rules that reject every call are allowed now',
    ])
  })

  it('is empty for documents with the same rules in another order', () => {
    const rules: Rule[] = [{ timeoutMs: 1 }, { service: 'order', timeoutMs: 2, side: 'consumer' }]
    expect(diffRules(document(...rules), document(...rules.toReversed()))).toEqual([])
  })
})

function defined(selector: object): object {
  return Object.fromEntries(Object.entries(selector).filter(([, value]) => value !== undefined))
}

function caught(action: () => unknown): unknown {
  try {
    action()
    return undefined
  } catch (error) {
    return error
  }
}
