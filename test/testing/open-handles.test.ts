import { executionAsyncResource } from 'node:async_hooks'
import { expect, it } from 'vitest'
import { AsyncContext, runDetached } from '../../src/platform/async-context/index.ts'

it('the resources that carry async contexts tell Jest that they keep no process alive', () => {
  const hasRef = () => executionAsyncResource().hasRef()
  expect([runDetached(hasRef), AsyncContext.current().run(hasRef)]).toEqual([false, false])
})
