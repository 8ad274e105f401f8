import { expect, test } from 'vitest'
import { below, seededRandom } from '../../../sim/simulator/index.ts'
import { firstSeed } from '../../effort.ts'
import { bytes, PeerNode } from './peer-node.ts'

const MIB = 2 ** 20

/** Two nodes on loopback. `group` sends from the first to the second over a data link. */
async function linked() {
  const [a, b] = [await PeerNode.open('a', { peers: { maxQueuedBytes: 32 * MIB } }), await PeerNode.open('b')]
  const received = []
  b.peers.group('data', {
    message: (_from, payload) => received.push(payload),
    request: (_from, payload, answer) => {
      received.push(payload)
      answer(bytes('done'))
    },
    disconnected: () => received.push('disconnected'),
  })
  const group = await new Promise((resolve) => {
    const group = a.peers.group(
      'data',
      { message() {}, request() {}, reachable: () => resolve(group) },
      'data',
    )
    group.members([b.member])
  })
  return { a, b, group, received, to: b.member.id }
}

test('messages and requests of any size arrive whole and in order', async () => {
  const { group, received, to } = await linked()
  const random = seededRandom(`${firstSeed}`)
  const payloads = Array.from({ length: 60 }, (_, at) => {
    const length = below(random, 2 ** (1 + (at % 20)))
    return Buffer.alloc(length, `${random.uint32()}-`)
  })

  const answers = []
  for (const [at, payload] of payloads.entries())
    if (at % 3 === 2) answers.push(new Promise((answered) => group.request(to, payload, answered)))
    else group.send(to, payload)

  expect(await Promise.all(answers)).not.toContain(undefined)
  expect(received.map((payload, at) => payloads[at].equals(payload))).toEqual(payloads.map(() => true))
})

test('a node that closes sends what waits for the window, and its disconnect is reported after that', async () => {
  const { a, group, received, to } = await linked()
  group.send(to, new Uint8Array(3 * MIB))
  await a.peers.close()
  await expect
    .poll(() => received.slice(-2).map((one) => one.byteLength ?? one))
    .toEqual([3 * MIB, 'disconnected'])
})

test('a fragmented frame above the limit is refused', async () => {
  const { b, group, to } = await linked()
  expect(
    await new Promise((answered) => group.request(to, new Uint8Array(17 * MIB), answered)),
  ).toBeUndefined()
  expect([...b.peers.refused]).toEqual([['CLUSTER_PROTOCOL_VIOLATION', 1]])
})
