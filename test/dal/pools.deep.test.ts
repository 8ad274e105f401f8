import { describe, it } from 'vitest'
import { databases } from './databases.ts'
import { expectAllToComplete, newSources, openShop } from './pools.ts'

for (const engine of ['postgres', 'mariadb'])
  describe(`ten times poolSize in callers on ${engine}`, () => {
    const made = databases(engine)
    for (const setup of ['best-effort', 'log', 'connect'])
      it.each([1, 2, 3, 4, 10])(`complete with ${setup} and a poolSize of %i`, async (poolSize) => {
        const shop = await openShop(made, await newSources(made), setup, { poolSize })
        await expectAllToComplete(shop, 10 * poolSize)
      })
  })
