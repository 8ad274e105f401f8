import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import { Listener, nodeDialWorld, nodeRandom, nodeTimers } from '../../../src/platform/host/index.ts'
import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import { decodeRaftMessage, encodeRaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import type { GroupOwner } from '../../../src/server/cluster/group-peers.ts'
import {
  type PeerFrame,
  peerProtocol,
  writePeerFrame,
} from '../../../src/server/cluster/peers/connection/peer-frames.ts'
import { encodeGroupFrame } from '../../../src/server/cluster/peers/group/group-frames.ts'
import { askServer, ClusterNode, networkPeers } from '../../../src/server/cluster/peers/index.ts'
import type { SnapshotStore } from '../../../src/server/storage/index.ts'
import { hostilePeers } from '../../platform/host/hostile-suite.ts'
import { bytes, CLUSTER_ID, PeerNode } from './peer-node.ts'

const HELLO: PeerFrame = {
  type: 'hello',
  versionMin: 2,
  versionMax: 2,
  kind: 2,
  clusterId: CLUSTER_ID,
  nodeId: 'attacker',
  incarnation: '1',
  bootId: '1',
  address: '',
  written: 1,
  nonce: new Uint8Array(32),
}

hostilePeers({
  name: 'cluster',
  reservedSockets: 64,
  async listen(limits) {
    const attacked = await PeerNode.open('attacked', { listener: limits })
    let honest: Promise<PeerNode> | undefined
    return {
      listener: attacked.listener,
      async honest() {
        // One member is connected once, however often it is asked.
        honest ??= PeerNode.open('honest')
        const node = await honest
        node.group.members([attacked.member])
        return {
          roundTrip: () =>
            new Promise((resolve, reject) => {
              const ask = (): void => {
                const answered = (answer: Uint8Array | undefined): void =>
                  answer ? resolve() : reject(new Error('the honest member lost its connection'))
                if (!node.group.request(attacked.member.id, bytes('?'), answered))
                  node.reaches(attacked.member.id).then(ask, reject)
              }
              ask()
            }),
        }
      },
    }
  },
  handshake: Buffer.concat([
    peerProtocol.preface,
    frameOf(HELLO),
    frameOf({ type: 'proof', proof: new Uint8Array(0) }),
  ]),
  frame: frameOf({ type: 'ping', written: 1 }),
  replyBytes: 5,
  head(length) {
    const writer = new ByteWriter()
    writer.uint32(length - 4)
    return writer.take()
  },
  nonsense: Uint8Array.of(0xff, 0xff, 0xff, 0xff),
  codes: { huge: 'HOST_FRAME_TOO_LARGE', nonsense: 'HOST_FRAME_INVALID' },
})

it('a non-member with a different digest does not stop a node', async () => {
  const [attacked, honest, outsider] = await Promise.all(
    ['attacked', 'honest', 'outsider'].map((id) => PeerNode.open(id)),
  )
  const time = new VirtualTime()
  const replica = networkPeers(attacked!.peers, {
    encode: encodeRaftMessage,
    decode: decodeRaftMessage,
  }).join({
    name: 'map',
    level: 1,
    snapshots: {} as SnapshotStore,
    world: { clock: time.clock, timers: time.timers },
    owner: { input: () => undefined, dropped: () => undefined } as unknown as GroupOwner,
  })
  replica.members([attacked!.member, honest!.member])
  replica.applied(512, () => 1)
  const verdictAfter = async (speaker: PeerNode): Promise<string | undefined> => {
    const hosts = speaker.peers.group('map hosts', { message: () => undefined, request: () => undefined })
    hosts.members([attacked!.member])
    await expect.poll(() => speaker.events).toContain('reachable attacked')
    hosts.send(attacked!.member.id, encodeGroupFrame({ type: 'digest', index: 512, digest: 2 }))
    // Answered after the digest was received.
    await new Promise((resolve) => speaker.group.request(attacked!.member.id, bytes('?'), resolve))
    time.after(60_000, () => undefined)
    time.runNext()
    return replica.divergence()
  }
  expect(await verdictAfter(outsider!)).toBeUndefined()
  expect(await verdictAfter(honest!)).toContain('honest')
})

it('a hello that would fill the memory is refused before it is remembered', async () => {
  const { listener, peers } = await PeerNode.open('attacked')
  const socket = connect(listener.address.port)
  socket.write(Buffer.concat([peerProtocol.preface, frameOf({ ...HELLO, bootId: 'x'.repeat(1_000_000) })]))
  const answer = Buffer.concat(await socket.toArray()).toString('latin1')
  expect(answer).toContain('CLUSTER_PROTOCOL_VIOLATION')
  expect([...peers.refused]).toEqual([['CLUSTER_PROTOCOL_VIOLATION', 1]])
})

it.each([
  ['another cluster', { kind: 0, clusterId: 'other' }, 'CLUSTER_FOREIGN'],
  ['an older format', { versionMin: 1, versionMax: 1 }, 'CLUSTER_VERSION_MISMATCH'],
  ['a newer format', { versionMin: 3, versionMax: 3 }, 'CLUSTER_VERSION_MISMATCH'],
])('a node of %s is refused and counted', async (_, fields, code) => {
  const { listener, peers } = await PeerNode.open('attacked')
  const socket = connect(listener.address.port)
  const proof = frameOf({ type: 'proof', proof: new Uint8Array(0) })
  socket.write(Buffer.concat([peerProtocol.preface, frameOf({ ...HELLO, ...fields }), proof]))
  await socket.toArray()
  expect([...peers.refused]).toEqual([[code, 1]])
})

it('a node connects to a bounded number of the addresses that concurrent add requests name', async () => {
  const node = new ClusterNode({
    world: { ...nodeDialWorld, random: nodeRandom, timers: nodeTimers },
    identity: { clusterId: CLUSTER_ID, nodeId: 'attacked' as NodeId, incarnation: '1' },
    address: '',
    seeds: [],
    initialMembers: [],
    written: () => 1,
  })
  const listener = await Listener.open({ port: 0, services: [node.service()] })
  const contacted = new Set()
  const silent = Array.from({ length: 40 }, (_, n) =>
    createServer(() => contacted.add(n)).listen(0, '127.0.0.1'),
  )
  onTestFinished(async () => {
    for (const server of silent) server.close()
    await listener.close({ drainTimeoutMs: 0 })
    await node.close()
  })
  await Promise.all(silent.map((server) => once(server, 'listening')))
  const adminAddress = `127.0.0.1:${listener.address.port}`
  const requests = silent.map((server) =>
    askServer(adminAddress, { ask: 'add', address: `127.0.0.1:${(server.address() as AddressInfo).port}` }),
  )
  await expect(Promise.any(requests.map((request) => request.then(() => '', String)))).resolves.toContain(
    'in progress',
  )
  await Promise.allSettled(requests)
  expect(contacted.size).toBe(16)
})

const credentials = { secret: 'a secret of enough letters' }
const DATA_OLDER: PeerFrame = { type: 'refusal', code: 'CLUSTER_DATA_OLDER', message: 'stop' }

it('an impostor on the port of a dead member, without the secret, cannot stop a node', async () => {
  const node = await callerOfImpostor((socket) =>
    socket.once('data', () => socket.write(frameOf(DATA_OLDER))),
  )
  await expect.poll(() => node.problems.map(({ code }) => code)).toContain('CLUSTER_UNAUTHENTICATED')
  expect(node.events).toEqual([])
})

it('an impostor that relays the handshake to a running member cannot stop a node either', async () => {
  const { listener } = await PeerNode.open('living', { credentials })
  const node = await callerOfImpostor((socket) => {
    const living = connect(listener.address.port, '127.0.0.1').on('error', () => socket.destroy())
    socket
      .pipe(living)
      .once('data', (welcome: Buffer) => socket.write(Buffer.concat([welcome, frameOf(DATA_OLDER)])))
  })
  await expect.poll(() => node.problems.map(({ code }) => code)).toContain('CLUSTER_NODE_REPLACED')
  expect(node.events).toEqual([])
})

/** A node that connects to an impostor at the address of a member. */
async function callerOfImpostor(called: (socket: Socket) => void): Promise<PeerNode> {
  const impostor = createServer((socket) => called(socket.on('error', () => socket.destroy())))
  onTestFinished(() => void impostor.close())
  await once(impostor.listen(0, '127.0.0.1'), 'listening')
  const node = await PeerNode.open('attacked', { credentials })
  node.group.members([
    { id: 'dead' as NodeId, address: `127.0.0.1:${(impostor.address() as AddressInfo).port}` },
  ])
  return node
}

function frameOf(frame: PeerFrame): Uint8Array {
  const writer = new ByteWriter()
  writePeerFrame(writer, frame)
  return writer.take()
}
