import { expect, it } from 'vitest'
import { StoredRuleSource } from '../../src/governance/rules/tree-rules.ts'
import { abortable } from '../../src/platform/base/index.ts'
import { virtualTaskWorld } from '../task-world.ts'

it('a source of stored rules reports a read that hangs, cancels it, and recovers with the next one', async () => {
  const { world, until } = virtualTaskWorld()
  let reads = 0
  const current = async (signal) => (++reads === 1 ? abortable(new Promise(() => {}), signal) : undefined)
  const backend = { location: 'test', current, watch: async () => {}, close: async () => {} }
  const source = new StoredRuleSource(backend, 10_000, world)
  await until(60_000)
  expect(source.problem).toMatchObject({ code: 'GOVERNANCE_RULES_UNREACHABLE' })
  await until(60_500)
  expect(source).toMatchObject({ problem: undefined, current: { version: 0 } })
  await source.close()
})
