import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { KnownNodes } from '../../../src/server/cluster/peers/connection/known-nodes.ts'
import { freePort } from '../../free-port.ts'
import { rawPeer } from '../../platform/host/support.ts'
import { bytes, PeerNode, text } from './peer-node.ts'

const SECRET = { secret: 'a secret of enough letters' }

async function pair(a: PeerNode, b: PeerNode): Promise<void> {
  for (const node of [a, b]) node.group.members([a.member, b.member])
  await expect
    .poll(() => a.events.concat(b.events))
    .toEqual(expect.arrayContaining(['reachable b', 'reachable a']))
}

function ask(from: PeerNode, to: PeerNode, question: string): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const sent = from.group.request(to.member.id, bytes(question), (answer) =>
      resolve(answer && text(answer)),
    )
    if (!sent) reject(new Error('not sent'))
  })
}

test.each([{}, SECRET])(
  'members receive messages and requests in the order in which they were sent',
  async (credentials) => {
    const [a, b] = [await PeerNode.open('a', { credentials }), await PeerNode.open('b', { credentials })]
    await pair(a, b)
    for (let i = 0; i < 100; i++) a.group.send(b.member.id, bytes(`${i}`))
    expect(await ask(a, b, 'well?')).toBe('b answers a: well?')
    expect(b.received).toEqual(Array.from({ length: 100 }, (_, i) => `a: ${i}`))
  },
)

test('members over TLS know each other by a name in the certificate, which no client has', async () => {
  const pem = (name: string): Buffer =>
    readFileSync(new URL(`../../platform/host/certificates/${name}`, import.meta.url))
  const tls = { ca: pem('ca.crt'), cert: pem('server.crt'), key: pem('server.key') }
  const open = (id: string, certificateName: string): Promise<PeerNode> =>
    PeerNode.open(id, {
      credentials: { tls: { ...tls, serverName: 'localhost' }, certificateName },
      listener: { tls: { ...tls, requireClientCertificate: true } },
    })
  const [a, b, outsider] = [
    await open('a', 'localhost'),
    await open('b', 'localhost'),
    await open('c', 'nobody'),
  ]
  await pair(a, b)
  outsider.group.members([a.member])
  a.group.members([a.member, b.member, outsider.member])
  await expect.poll(() => a.problems.map(({ code }) => code)).toContain('CLUSTER_UNAUTHENTICATED')
})

test('a node with the wrong secret or cluster id is refused with the reason', async () => {
  const host = await PeerNode.open('host', { credentials: SECRET })
  const refused = async (id: string, options: Parameters<typeof PeerNode.open>[1]) => {
    const node = await PeerNode.open(id, { credentials: SECRET, ...options })
    node.group.members([{ ...host.member, id: 'known as this' as typeof host.member.id }])
    await expect.poll(() => node.problems.length).toBeGreaterThan(0)
    return node.problems[0]!
  }
  expect(await refused('a', { credentials: {} })).toMatchObject({ code: 'CLUSTER_UNAUTHENTICATED' })
  expect(await refused('b', { credentials: { secret: 'another secret as long' } })).toMatchObject({
    code: 'CLUSTER_UNAUTHENTICATED',
  })
  expect(await refused('c', { clusterId: 'f'.repeat(32) })).toMatchObject({
    code: 'CLUSTER_FOREIGN',
    message: expect.stringMatching(/belongs to cluster 0123.*ffff.*mixed/),
  })
  expect(await refused('host', {})).toMatchObject({
    code: 'CLUSTER_NODE_DUPLICATED',
    message: expect.stringContaining('a data directory was copied'),
  })
  // A node of another cluster that connects to this one is refused.
  const foreign = await PeerNode.open('d', { credentials: SECRET, clusterId: 'f'.repeat(32) })
  foreign.group.members([host.member])
  await expect.poll(() => foreign.problems.map(({ code }) => code)).toContain('CLUSTER_FOREIGN')
  expect(host.received).toEqual([])
})

test('a second node with the identity of a running one is refused, and admitted once that has stopped', async () => {
  const host = await PeerNode.open('host')
  const first = await PeerNode.open('a')
  first.group.members([host.member])
  await expect.poll(() => first.events).toContain('reachable host')
  const copy = await PeerNode.open('a')
  copy.group.members([host.member])
  await expect.poll(() => copy.problems.map(({ code }) => code)).toEqual(['CLUSTER_NODE_DUPLICATED'])
  expect([first, copy].map(({ peers }) => peers.isRefusedAsDuplicate())).toEqual([false, true])
  await first.close()
  await expect.poll(() => copy.events).toContain('reachable host')
  expect(copy.peers.isRefusedAsDuplicate()).toBe(false)
})

test('a node that restarts with older data is ordered to stop', async () => {
  const host = await PeerNode.open('host')
  const shown: number[] = []
  let written = 10
  const before = await PeerNode.open('a', {
    written: () => {
      shown.push(written)
      return written
    },
  })
  before.group.members([host.member])
  await expect.poll(() => before.events).toContain('reachable host')
  written = 30
  await expect.poll(() => shown).toContain(30)
  // Received after the ping that preceded it.
  await ask(before, host, 'did you hear?')
  await before.close()
  const older = await PeerNode.open('a', { written: () => 20 })
  older.group.members([host.member])
  await expect.poll(() => older.events).toEqual(['forgetful: CLUSTER_DATA_OLDER'])
  const whole = await PeerNode.open('a', { written: () => 30 })
  whole.group.members([host.member])
  await expect.poll(() => whole.events).toContain('reachable host')
})

test('a removed node is refused, and a new member is admitted', async () => {
  const [host, a, newcomer] = [
    await PeerNode.open('host', { catchUp: async () => undefined }),
    await PeerNode.open('a'),
    await PeerNode.open('b'),
  ]
  host.group.members([host.member, a.member])
  host.group.members([host.member, newcomer.member])
  a.group.members([host.member])
  newcomer.group.members([host.member])
  await expect.poll(() => a.problems.map(({ code }) => code)).toContain('CLUSTER_NODE_REMOVED')
  await expect.poll(() => newcomer.events).toContain('reachable host')
})

test('a node that is removed while it is connected is notified', async () => {
  const [host, a] = [
    await PeerNode.open('host', { catchUp: async () => undefined }),
    await PeerNode.open('a'),
  ]
  for (const node of [host, a]) node.group.members([host.member, a.member])
  await expect.poll(() => a.events).toContain('reachable host')
  host.group.members([host.member])
  await expect.poll(() => a.peers.removedBy()).toEqual([host.member.id])
})

test('an unknown node is refused as removed only once its peer has caught up, and until it is added', async () => {
  const catchUp = vi.fn().mockRejectedValue(new Error('no majority'))
  const [host, a] = [await PeerNode.open('host', { catchUp }), await PeerNode.open('a')]
  host.group.members([host.member])
  a.group.members([host.member, a.member])
  await expect.poll(() => catchUp.mock.calls.length).toBeGreaterThan(2)
  expect(host.peers.refused.has('CLUSTER_NODE_REMOVED')).toBe(false)
  catchUp.mockResolvedValue(undefined)
  await expect.poll(() => a.peers.removedBy()).toEqual([host.member.id])
  const reached = a.reaches(host.member.id)
  host.group.members([host.member, a.member])
  await reached
})

test('an unknown node is not refused if catching up shows that it was added', async () => {
  const a = await PeerNode.open('a')
  const catchUp = vi.fn(async () => host.group.members([host.member, a.member]))
  const host = await PeerNode.open('host', { catchUp })
  a.group.members([host.member, a.member])
  await expect.poll(() => host.events).toContain('reachable a')
  const pinged = vi.spyOn(KnownNodes.prototype, 'checkNotExcluded')
  onTestFinished(() => pinged.mockRestore())
  await expect.poll(() => pinged.mock.calls).toContainEqual(['a'])
  expect(host.peers.refused.has('CLUSTER_NODE_REMOVED')).toBe(false)
})

test('a node that closes a group does not treat its members as removed', async () => {
  const [host, a] = [await PeerNode.open('host'), await PeerNode.open('a')]
  host.group.members([host.member, a.member])
  host.group.close()
  a.group.members([host.member])
  await expect.poll(() => a.events).toContain('reachable host')
})

test('a different node at the address of a member is not accepted as that member', async () => {
  const [a, b] = [await PeerNode.open('a'), await PeerNode.open('b')]
  a.group.members([a.member, { ...b.member, id: 'lost' as typeof b.member.id }])
  await expect
    .poll(() => a.problems[0])
    .toMatchObject({
      code: 'CLUSTER_NODE_REPLACED',
      message: expect.stringMatching(/address of node lost, but node b answers there/),
    })
})

test('a restarted peer is reconnected, and pending requests end without an answer', async () => {
  const port = await freePort()
  const [a, b] = [await PeerNode.open('a'), await PeerNode.open('b', { port })]
  await pair(a, b)
  const silent = b.peers.group('silent', { message: () => undefined, request: () => undefined })
  const group = a.peers.group('silent', { message: () => undefined, request: () => undefined })
  group.members([b.member])
  const answers: unknown[] = []
  expect(group.request(b.member.id, bytes('?'), (answer) => answers.push(answer))).toBe(true)
  await b.close()
  await expect.poll(() => answers).toEqual([undefined])
  expect(a.events.at(-1)).toBe('lost b')
  expect(group.request(b.member.id, bytes('?'), () => answers.push('never'))).toBe(false)
  silent.close()
  await PeerNode.open('b', { port })
  await expect.poll(() => a.events.at(-1)).toBe('reachable b')
  expect(answers).toEqual([undefined])
})

test('the disconnect of a peer is reported after its last message', async () => {
  const [a, b] = [await PeerNode.open('a'), await PeerNode.open('b')]
  await pair(a, b)
  for (let i = 0; i < 3; i++) a.group.send(b.member.id, bytes(`${i}`))
  await a.close()
  await expect.poll(() => b.received).toEqual(['a: 0', 'a: 1', 'a: 2', 'a disconnected'])
})

test('messages above the queue limit of a slow peer are dropped and counted', async () => {
  const [a, b] = [await PeerNode.open('a', { peers: { maxQueuedBytes: 2 ** 17 } }), await PeerNode.open('b')]
  await pair(a, b)
  for (const connection of b.listener.connections) connection.pause()
  const payload = new Uint8Array(60_000)
  for (let i = 0; i < 400; i++) {
    a.group.send(b.member.id, payload)
    await new Promise((resolve) => setImmediate(resolve))
  }
  const [status] = a.peers.status()
  expect(status).toMatchObject({ id: 'b', connected: true })
  expect(status!.droppedMessages).toBeGreaterThan(200)
})

test('a peer of an older framing is refused by name', async () => {
  const host = await PeerNode.open('host')
  const peer = await rawPeer(host.listener.address)
  peer.send(Uint8Array.of(...bytes('FNBPEER'), 0))
  await peer.closed
  await vi.waitFor(() => expect(peer.received.toString()).toContain('CLUSTER_PROTOCOL_VIOLATION'))
})
