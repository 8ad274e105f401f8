import { getEventListeners } from 'node:events'
import { expect, it } from 'vitest'
import { LinkedSignal } from '../../../src/platform/base/index.ts'

const listenersOf = ({ signal }) => getEventListeners(signal, 'abort').length

it('a linked signal takes the reason of the first source that aborts, and leaves all sources', () => {
  const [one, other] = [new AbortController(), new AbortController()]
  const links = [1, 2].map(() => new LinkedSignal([one.signal, undefined, other.signal]))
  other.abort('first')

  expect(links.map(({ signal }) => signal.reason)).toEqual(['first', 'first'])
  expect(new LinkedSignal([one.signal, other.signal]).signal.reason).toBe('first')
  expect([one, other].map(listenersOf)).toEqual([0, 0])
})

it('linked signals share one listener, so that Node does not warn, and unlink independently', () => {
  const source = new AbortController()
  const links = Array.from({ length: 20 }, () => new LinkedSignal([source.signal]))
  expect(listenersOf(source)).toBe(1)

  for (const link of links.slice(1)) link.unlink()
  source.abort()
  expect(links.map(({ signal }) => signal.aborted)).toEqual([true, ...Array(19).fill(false)])
})
