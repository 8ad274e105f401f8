import { randomUUID } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import { rulesFromUrl } from '../../src/governance/index.ts'
import { openBackend } from '../../src/governance/rules/backends/open-backend.ts'
import { rulePaths } from '../../src/governance/rules/rule-paths.ts'
import { encodeRecord } from '../../src/governance/rules/rule-record.ts'
import { RULE_HISTORY_MAX } from '../../src/governance/rules/rule-store.ts'
import { openRuleStore } from '../../src/governance/rules/url-rules.ts'
import { describeRuleSource, timeoutRules } from './rule-source-contract.ts'

const timeoutMs = 60_000

/** The tests of the rules in one engine. `shared` returns its `url`. */
export function describeRuleEngine(name: string, shared, { hasCompareAndSet = true } = {}): void {
  const newPlace = async () => ({ url: (await shared()).url, root: `rules-${randomUUID()}` })

  describeRuleSource(name, async (initial) => {
    const { url, root } = await newPlace()
    const backend = await openBackend(url, rulePaths('test', root), { timeoutMs })
    onTestFinished(() => backend.close())
    let version = 0
    // The store would refuse invalid rules.
    const offer = async (document) => {
      const data = encodeRecord(++version, 0, document)
      expect(await backend.replace({ before: await backend.current(), version, data, expired: [] })).toBe(
        true,
      )
    }
    await offer(initial)
    return { open: () => rulesFromUrl(url, { root, timeoutMs, verifyMs: 600_000 }), offer }
  })

  it('keeps a bounded history, rolls back, and lets one of two concurrent changes win', async () => {
    const { url, root } = await newPlace()
    const store = await openRuleStore(url, { root, timeoutMs })
    onTestFinished(() => store.close())
    expect(await store.get()).toBeUndefined()
    for (const expectedVersion of [0, 1]) {
      const set = (n) => store.set(timeoutRules(n), { expectedVersion })
      const first = set(1)
      const both = await Promise.allSettled([first, hasCompareAndSet ? set(2) : first.then(() => set(2))])
      expect(both.map(({ value, reason }) => value ?? reason.code).sort()).toEqual([
        expectedVersion + 1,
        'GOVERNANCE_RULES_CHANGED',
      ])
    }
    for (let n = 3; n <= RULE_HISTORY_MAX + 1; n++) await store.set(timeoutRules(n))
    expect(await store.rollback(5)).toBe(RULE_HISTORY_MAX + 2)
    expect((await store.get()).book.document).toEqual(timeoutRules(5))
    expect(await store.versions()).toEqual(Array.from({ length: RULE_HISTORY_MAX }, (_, n) => n + 3))
    await expect(store.read(1)).rejects.toMatchObject({ code: 'GOVERNANCE_RULES_NOT_FOUND' })
  })

  it('stores a document of 190 KiB, and the largest one unless it refuses that', async () => {
    const { url, root } = await newPlace()
    const store = await openRuleStore(url, { root, timeoutMs })
    onTestFinished(() => store.close())
    const document = { ...timeoutRules(1), note: '键'.repeat((190 * 1024) / 3 - 20) }
    await store.set(document)
    expect((await store.get()).book.document).toEqual(document)
    const outcome = await store.set({ ...document, note: 'x'.repeat(255 * 1024) }).catch(({ code }) => code)
    expect(outcome).toBe(name === 'Consul' ? 'ENGINE_REFUSED' : 2)
  })
}
