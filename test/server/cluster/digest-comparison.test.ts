import { expect, test } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import { DigestComparison } from '../../../src/server/cluster/peers/group/digest-comparison.ts'

function comparison(): {
  readonly time: VirtualTime
  readonly digests: DigestComparison
  judged(): string | undefined
} {
  const time = new VirtualTime()
  const digests = new DigestComparison(time.clock)
  const judged = (): string | undefined => {
    time.after(3_000, () => undefined)
    time.runNext()
    return digests.divergence()
  }
  return { time, digests, judged }
}

test('a node whose state two others do not share must stop; the two need not', () => {
  const corrupt = comparison()
  corrupt.digests.own(512, 1)
  corrupt.digests.received('b', 512, 7)
  corrupt.digests.received('c', 512, 7)
  expect(corrupt.judged()).toMatch(/after entry 512 .* differs from that of b, c/)

  const sound = comparison()
  sound.digests.received('a', 512, 1)
  sound.digests.received('c', 512, 7)
  sound.digests.own(512, 7)
  expect(sound.judged()).toBeUndefined()
})

test('two nodes that differ both stop, because neither is a majority', () => {
  const { digests, judged } = comparison()
  digests.own(512, 1)
  digests.received('b', 512, 2)
  expect(digests.divergence(), 'others may still speak').toBeUndefined()
  expect(judged()).toBeDefined()
})

test('a node that is behind or ahead is compared where both have been', () => {
  const { digests, judged } = comparison()
  for (let index = 512; index <= 512 * 200; index += 512) digests.received('b', index, index)
  digests.own(512 * 150, 512 * 150)
  digests.own(512 * 199, 3)
  expect(judged()).toContain(`entry ${512 * 199}`)
})
