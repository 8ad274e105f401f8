import { expect, test } from 'vitest'
import type { Message, NodeId, WriteId } from '../../../src/protocols/consensus/index.ts'
import type { GroupSetup } from '../../../src/server/cluster/group-peers.ts'
import type { GroupListener } from '../../../src/server/cluster/peers/connection/peers.ts'
import { encodeGroupFrame } from '../../../src/server/cluster/peers/group/group-frames.ts'
import { networkPeers, type Peers } from '../../../src/server/cluster/peers/index.ts'

test('an acknowledgement is sent in order, and only once its write is durable', () => {
  const sent: string[] = []
  const group = {
    members: () => undefined,
    send: (_to: NodeId, payload: Uint8Array) => void sent.push(new TextDecoder().decode(payload)),
  }
  const peers = networkPeers({ identity: { nodeId: 'a' }, group: () => group } as unknown as Peers, {
    encode: ({ type }) => new TextEncoder().encode(type),
    decode: () => ({ type: '' }),
  }).join({ name: 'group', level: 1, world: {}, owner: {} } as unknown as GroupSetup)
  const say = (write: number, type: string): void =>
    peers.sendAfter(write as WriteId, 'b' as NodeId, { type, claim: 'durable' } as Message)
  say(1, 'first')
  say(2, 'second')
  expect(sent).toEqual([])
  peers.written(1 as WriteId)
  expect(sent).toEqual(['first'])
  say(1, 'again')
  peers.written(2 as WriteId)
  expect(sent).toEqual(['first', 'again', 'second'])
})

test('messages to the member that last proposed an entry are flushed before entries are applied', () => {
  const flushed: NodeId[] = []
  let hosts!: GroupListener
  const group = (_name: string, listener: GroupListener) => {
    hosts = listener
    return { members() {}, send() {}, flush: (to: NodeId) => void flushed.push(to) }
  }
  const peers = networkPeers({ identity: { nodeId: 'a' }, group } as unknown as Peers, {
    encode: () => new Uint8Array(0),
    decode: () => ({ type: '' }),
  }).join({ name: 'group', level: 1, world: {}, owner: { request() {} } } as unknown as GroupSetup)
  peers.members(['a', 'b', 'c'].map((id) => ({ id: id as NodeId, address: id })))
  const ask = (from: string, type: 'propose' | 'report'): void =>
    hosts.request(from as NodeId, encodeGroupFrame({ type, epoch: 1, data: new Uint8Array(1) }), () => {})
  peers.applying()
  ask('c', 'propose')
  ask('b', 'report')
  peers.applying()
  expect(flushed).toEqual(['c'])
})
