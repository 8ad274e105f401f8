import { expect, it } from 'vitest'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

it('a sticky proxy and those made from it stay with one instance until that is gone', async () => {
  const registry = new MemoryRegistry()
  for (const number of [1, 2, 3])
    await (await serve(registry)).provide('who', { id: () => `instance-${number}` })
  const any = callFrom(registry).service<{ id(): string }>('who', { loadBalance: 'round-robin' })
  const answersOf = async (proxy: typeof any) => [
    ...new Set([await proxy.id(), await proxy.id(), await proxy.id()]),
  ]
  const sticky = any.with({ sticky: true })
  const first = await sticky.with({ key: 'a' }).id()
  expect(await answersOf(sticky)).toEqual([first])
  expect(await answersOf(sticky.with({ sticky: false }))).toHaveLength(3)
  registry.remove(first)
  expect(await answersOf(sticky)).toEqual([expect.not.stringMatching(first)])
})
