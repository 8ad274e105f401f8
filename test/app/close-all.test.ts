import { expect, it } from 'vitest'
import { closeAll } from '../../src/app/shutdown/close-all.ts'

it('a resource that fails to close does not keep the others open', async () => {
  const closed: string[] = []
  const failure = new Error('stuck')
  const failures = await closeAll([
    () => Promise.reject(failure),
    () => {
      throw failure
    },
    async () => closed.push('the last'),
  ])
  expect(failures).toEqual([failure, failure])
  expect(closed).toEqual(['the last'])
})
