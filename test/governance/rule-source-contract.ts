import { afterEach, describe, expect, it } from 'vitest'
import type { Rule, RuleDocument, RuleSource, RulesInForce } from '../../src/governance/index.ts'
import { namedWait } from '../named-wait.ts'

/** A store of rules, for the contract that all sources share. */
export interface RulePlace {
  /** Opens a source there; the place has rules already. */
  open(): Promise<RuleSource>
  /** Offers other rules there, right or wrong. */
  offer(document: RuleDocument): Promise<void>
}

export const timeoutRules = (timeoutMs: number): RuleDocument => ({ format: 1, rules: [{ timeoutMs }] })
const WRONG: Rule = { service: 'order', limit: { type: 'pacing', perSecond: -5 } }
const REJECTING: RuleDocument = { format: 1, rules: [{ bulkhead: { maxConcurrent: 0 } }] }

/** The contract of every source of rules. `makePlace` creates a store with the given rules. */
export function describeRuleSource(
  name: string,
  makePlace: (initial: RuleDocument) => Promise<RulePlace>,
): void {
  describe(`rules from ${name}`, () => {
    const opened: RuleSource[] = []
    const open = async (initial: RuleDocument): Promise<{ place: RulePlace; source: RuleSource }> => {
      const place = await makePlace(initial)
      const source = await place.open()
      opened.push(source)
      return { place, source }
    }
    afterEach(async () => {
      for (const source of opened.splice(0)) await source.close()
    })

    it('are in force once it is ready', async () => {
      const { source } = await open(timeoutRules(100))
      const rules = await source.ready()
      expect(timeoutIn(rules)).toBe(100)
      expect(source.current).toBe(rules)
      expect(source.problem).toBeUndefined()
    })

    it('are replaced after a change, under a higher version', async () => {
      const { place, source } = await open(timeoutRules(100))
      const { version } = await source.ready()
      await place.offer(timeoutRules(200))
      await changed(source, () => timeoutIn(source.current) === 200)
      expect(source.current?.version).toBeGreaterThan(version)
    })

    it('stay when the new ones are wrong, which is reported with the path and the reason, until they are right', async () => {
      const { place, source } = await open(timeoutRules(100))
      const good = await source.ready()
      await place.offer({ format: 1, rules: [WRONG] })
      await changed(source, () => source.problem !== undefined)
      expect(source.problem).toMatchObject({ code: 'GOVERNANCE_RULES_INVALID' })
      expect(source.problem?.message).toContain('rules[0].limit.perSecond is -5')
      expect(source.current).toBe(good)
      await place.offer(timeoutRules(300))
      await changed(source, () => timeoutIn(source.current) === 300)
      expect(source.problem).toBeUndefined()
    })

    it('that would reject everything are taken only with force', async () => {
      const { place, source } = await open(timeoutRules(100))
      await source.ready()
      await place.offer(REJECTING)
      await changed(source, () => source.problem?.code === 'GOVERNANCE_RULES_REJECT_ALL')
      expect(timeoutIn(source.current)).toBe(100)
      await place.offer({ ...REJECTING, force: true })
      await changed(source, () => source.current?.book.document.force === true)
      expect(source.problem).toBeUndefined()
    })

    it('are no longer followed after it is closed, and those in force stay', async () => {
      const { source } = await open(timeoutRules(100))
      const rules = await source.ready()
      let notified = 0
      source.subscribe(() => notified++)
      await source.close()
      await source.close()
      expect(source.current).toBe(rules)
      expect(notified).toBe(1)
      expect(await source.ready()).toBe(rules)
    })

    it('are reported to every listener until it unsubscribes', async () => {
      const { place, source } = await open(timeoutRules(100))
      await source.ready()
      const seen: (number | undefined)[] = []
      const unsubscribe = source.subscribe((notified) => seen.push(timeoutIn(notified.current)))
      await place.offer(timeoutRules(200))
      await changed(source, () => timeoutIn(source.current) === 200)
      unsubscribe()
      await place.offer(timeoutRules(300))
      await changed(source, () => timeoutIn(source.current) === 300)
      expect(seen).toEqual([200])
    })
  })
}

export function timeoutIn(rules: RulesInForce | undefined): number | undefined {
  const target = { side: 'consumer', service: 'order', method: 'buy', group: 'default' } as const
  return rules?.book.rulesFor(target).timeoutMs
}

/** Resolves as soon as a source is as expected. */
export function changed(source: RuleSource, expected: () => boolean): Promise<void> {
  const change = new Promise<void>((resolve) => {
    const look = (): void => {
      if (!expected()) return
      unsubscribe()
      resolve()
    }
    const unsubscribe = source.subscribe(look)
    look()
  })
  return namedWait(String(expected), change)
}
