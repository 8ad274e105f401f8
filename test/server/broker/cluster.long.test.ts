import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { cp, readdir } from 'node:fs/promises'
import { connect as connectSocket } from 'node:net'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { nodeDialWorld, nodeRandom } from '../../../src/platform/host/index.ts'
import { restoreData } from '../../../src/server/backup/restoration.ts'
import { amqpTunnel, encodeTunnelHeader } from '../../../src/server/broker/cluster/tunnel-header.ts'
import { Peers } from '../../../src/server/cluster/peers/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { freePort } from '../../free-port.ts'
import { fenbu } from '../../tools/cli/command-line.ts'
import { Client } from './client.ts'
import { type BrokerCluster, startBrokerCluster } from './cluster-broker.ts'

const SECRET = 'known to the members alone'
const ALL = { '/': { configure: '.*', write: '.*', read: '.*' } }

async function channelAt(port, options?) {
  const client = await Client.open(port, options)
  onTestFinished(() => client.close())
  const channel = await client.channel()
  await channel.call('confirm.select')
  return channel
}

/** Repeats the work on a new connection while the member has no leader, or the leader changes. */
async function whenServed(port, work = async (channel) => channel, options?) {
  for (;;)
    try {
      return await work(await channelAt(port, options))
    } catch (error) {
      if (error.replyCode !== 320) throw error
    }
}

function store(port, queue, ...bodies) {
  return whenServed(port, async (channel) => {
    await channel.call('queue.declare', { queue, durable: true })
    for (const body of bodies) {
      channel.publish('', queue, body)
      expect(await channel.confirmed()).toBe('basic.ack')
    }
    return channel
  })
}

async function contents(port, queue) {
  const channel = await whenServed(port)
  const messages = []
  for (let next = await channel.get(queue, false); next; next = await channel.get(queue, false))
    messages.push(next)
  await channel.call('channel.close')
  return messages
}

const bodies = async (port, queue) => (await contents(port, queue)).map(({ body }) => body)

async function started(options?) {
  const cluster = await startBrokerCluster(options)
  onTestFinished(() => cluster.stop())
  return cluster
}

describe('the broker of a cluster', () => {
  let cluster: BrokerCluster
  beforeAll(async () => {
    cluster = await startBrokerCluster({ amqpPort: 0, managementPort: 0, cluster: { secret: SECRET } })
  })
  afterAll(() => cluster.stop())
  const follower = async () => ((await cluster.leader()) + 1) % 3

  it('is the same on every port of every member, and reports its replicas', async () => {
    const ports = cluster.servers.flatMap(({ port, amqpPort }) => [port, amqpPort])
    expect(new Set(ports).size).toBe(6)
    for (const port of ports) await store(port, 'shared', `${port}`)
    expect(await bodies(cluster.port, 'shared')).toEqual(ports.map(String))
    const client = await Client.open(cluster.port)
    onTestFinished(() => client.close())
    expect(client.serverProperties.get('fenbu_replicas')).toBe(3)
  })

  it('serves connect() and the commands at a follower, and lists a relayed client by its own address', async () => {
    const { port, managementPort } = cluster.servers[await follower()]
    const app = await connect(`fenbu://${cluster.addresses.join()}`, { registry: { cacheFolder: false } })
    onTestFinished(() => app.close())
    await app.queue('jobs').send('first job')
    const url = ['--url', `fenbu://127.0.0.1:${port}`, '--timeout-ms', '60000']
    expect((await fenbu('mq', 'get', 'jobs', ...url)).stdout).toContain('first job')
    const management = ['--url', `http://guest:guest@127.0.0.1:${managementPort}`, '--timeout-ms', '60000']
    expect(await fenbu('mq', 'queues', ...management)).toMatchObject({
      stderr: '',
      stdout: expect.stringContaining('jobs'),
    })

    const socket = connectSocket(port, '127.0.0.1')
    onTestFinished(() => void socket.destroy())
    const transport = {
      write: (bytes) => socket.write(bytes),
      gone: once(socket, 'close'),
      onData: undefined,
    }
    socket.on('data', (chunk) => transport.onData(chunk))
    await new Client(transport).handshake()
    const list = (login) =>
      fetch(`http://127.0.0.1:${managementPort}/api/connections`, {
        headers: { authorization: `Basic ${btoa(login)}` },
      })
    const names = (await (await list('guest:guest')).json()).map(({ name }) => name)
    expect(names).toContain(`127.0.0.1:${socket.localPort}`)
    expect((await list('guest:wrong')).status).toBe(401)
  })

  it('accepts guest from a member only for a client on loopback, and relays only from members', async () => {
    const leader = await cluster.leader()
    const member = { id: cluster.servers[leader].identity.nodeId, address: cluster.addresses[leader] }
    async function relay(secret, isLoopback) {
      const identity = { clusterId: '', nodeId: 'relay', incarnation: '' }
      const world = { ...nodeDialWorld, random: nodeRandom }
      const peers = new Peers({ world, identity, address: '', credentials: { secret }, written: () => 0 })
      const header = encodeTunnelHeader({ client: { address: 'client:1', isLoopback } })
      const transport = {}
      await peers.tunnels(amqpTunnel).open(member, header, (connection) => {
        onTestFinished(() => connection.destroy())
        transport.write = (bytes) => connection.writer.bytes(bytes)
        return {
          frame: (bytes, start, end) => transport.onData(bytes.slice(start, end)),
          closed: () => undefined,
        }
      })
      await new Client(transport).handshake()
    }
    await relay(SECRET, true)
    await expect(relay(SECRET, false)).rejects.toMatchObject({ replyCode: 403 })
    await expect(relay('not the secret of this cluster', true)).rejects.toMatchObject({
      code: 'CLUSTER_UNAUTHENTICATED',
    })
  })

  it('marks only delivered messages as redelivered when its leader is stopped cleanly', async () => {
    const [leader, other] = [await cluster.leader(), await follower()]
    const channel = await store(cluster.portOf(other), 'handed over', 'delivered', 'waiting')
    await channel.get('handed over', false)
    await cluster.stopMember(leader)
    await expect(channel.next('basic.deliver')).rejects.toMatchObject({ replyCode: 320 })
    const messages = await contents(cluster.portOf(other), 'handed over')
    expect(messages.map(({ body, fields }) => [body, fields.redelivered])).toEqual([
      ['delivered', true],
      ['waiting', false],
    ])
    await cluster.startMember(leader)
  })

  it('forgets deliveries and transient queues when a leader is deposed and returns', async () => {
    const [leader, other] = [await cluster.leader(), await follower()]
    const channel = await store(cluster.portOf(leader), 'returning', 'one', 'two')
    await channel.call('queue.declare', { queue: 'transient' })
    await channel.get('returning', false)
    await cluster.transferTo(other)
    await cluster.transferTo(leader)
    expect(await bodies(cluster.port, 'returning')).toEqual(['one', 'two'])
    await expect((await whenServed(cluster.port)).count('transient')).rejects.toMatchObject({
      replyCode: 404,
    })
  })

  it('confirms nothing without a quorum, says why, and has every confirmed message afterwards', async () => {
    const leader = await cluster.leader()
    const others = [1, 2].map((step) => (leader + step) % 3)
    const channel = await store(cluster.portOf(leader), 'quorum', 'confirmed')
    await Promise.all(others.map((member) => cluster.stopMember(member)))
    channel.publish('', 'quorum', 'in doubt')
    await expect(channel.confirmed()).rejects.toThrow(/320 CONNECTION_FORCED - .*majority/)
    const management = `http://127.0.0.1:${cluster.servers[leader].managementPort}/api/queues`
    const [response] = await Promise.all([
      fetch(management, { headers: { authorization: `Basic ${btoa('guest:guest')}` } }),
      expect(Client.open(cluster.portOf(leader))).rejects.toThrow(/320 .* the broker has no quorum/),
    ])
    expect(response.status).toBe(503)
    await Promise.all(others.map((member) => cluster.startMember(member)))
    expect((await bodies(cluster.port, 'quorum'))[0]).toBe('confirmed')
  })
})

it('the leader authenticates a relayed client by its certificate', async () => {
  const pem = (name) =>
    readFileSync(new URL(`../../platform/host/certificates/${name}`, import.meta.url), 'utf8')
  const ca = pem('ca.crt')
  const cluster = await started({
    tls: { ca, cert: pem('server.crt'), key: pem('server.key'), requireClientCertificate: true },
    mq: { users: [{ name: 'client', permissions: ALL }] },
    cluster: { secret: SECRET },
  })
  const tls = { ca, cert: pem('client.crt'), key: pem('client.key') }
  const declare = (channel) => channel.call('queue.declare', { queue: 'secure' })
  expect(await whenServed(cluster.port, declare, { tls, mechanism: 'EXTERNAL' })).toMatchObject({
    queue: 'secure',
  })
  // The relaying member's own certificate has no user, and must not stand in for the client's.
  const other = { ca, cert: pem('server.crt'), key: pem('server.key') }
  await expect(Client.open(cluster.port, { tls: other, mechanism: 'EXTERNAL' })).rejects.toMatchObject({
    replyCode: 403,
  })
})

it('a member that requires authentication has no guest, and one with users needs a cluster secret', async () => {
  const port = await freePort()
  const members = [`127.0.0.1:${port}`]
  const coordination = { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] }
  const start = (options) => startServer({ temporary: true, port, managementPort: 0, ...options })
  const mq = { users: [{ name: 'alice', password: 'secret', permissions: ALL }] }
  await expect(start({ mq, cluster: { members } })).rejects.toThrow('cluster.secret')
  const server = await start({ coordination, cluster: { members, secret: SECRET } })
  onTestFinished(() => server.close())
  await expect(Client.open(port)).rejects.toThrow(/403 .* --amqp-users/)
  const headers = { authorization: `Basic ${btoa('guest:guest')}` }
  await expect
    .poll(
      async () => (await fetch(`http://127.0.0.1:${server.managementPort}/api/queues`, { headers })).status,
    )
    .toBe(401)
})

it('a new member copies a backlog from a snapshot and serves it, and its backup restores it', async () => {
  // Two snapshots, after which the log no longer starts at its first entry.
  const [count, consumed, bytes] = [1_400, 700, 100_000]
  const body = (number) => `${number} `.padEnd(number === 900 ? 2_500_000 : bytes, `${number}`)
  const cluster = await started({ mq: { memoryBytes: 2 ** 20 } })
  const leader = await cluster.leader()
  const channel = await store(cluster.portOf(leader), 'backlog')
  await channel.call('queue.declare', { queue: 'copy', durable: true })
  for (const queue of ['backlog', 'copy']) await channel.call('queue.bind', { queue, exchange: 'amq.fanout' })
  for (let number = 0; number < count; number++) {
    // One message is shared between two queues.
    channel.publish(number === 800 ? 'amq.fanout' : '', 'backlog', body(number))
    if (number % 20 === 0) await channel.count('backlog')
  }
  const files = (member, folder) => readdir(join(cluster.folder, `${member}`, 'mq', folder))
  const snapshots = async () =>
    (await files(leader, 'snapshots')).filter((name) => name.endsWith('.snapshot'))
  await expect.poll(async () => (await snapshots()).length).toBe(2)
  // The latest snapshot now refers to a page file that is deleted.
  const [firstFile] = await files(leader, 'pages')
  for (let number = 0; number < consumed; number++) await channel.get('backlog')
  await expect.poll(() => files(leader, 'pages')).not.toContain(firstFile)

  const address = `127.0.0.1:${await freePort()}`
  cluster.addresses.push(address)
  const joining = cluster.startMember(3)
  await cluster.ask(0, { ask: 'add', address })
  await joining
  await cluster.ask(3, { ask: 'remove', node: cluster.servers[2].identity.nodeId })
  await cluster.stopMember(2)
  await cluster.transferTo(3)
  expect(
    (await cluster.ask(3, { ask: 'report' })).groups.find(({ name }) => name === 'mq').voters,
  ).toHaveLength(3)
  const expectBacklog = async (port) => {
    const received = await bodies(port, 'backlog')
    expect(received.length).toBe(count - consumed)
    expect(received.findIndex((one, at) => one !== body(consumed + at))).toBe(-1)
    expect((await bodies(port, 'copy')).map((one) => one === body(800))).toEqual([true])
  }
  await expectBacklog(cluster.portOf(3))

  await cluster.kill()
  const data = join(cluster.folder, 'restored')
  await cp(join(cluster.folder, '3'), data, {
    recursive: true,
    filter: (path) => !basename(path).startsWith('lock.'),
  })
  await restoreData(data, address, join(cluster.folder, 'ledger'), { newLedger: true })
  const restored = await startServer({ data, port: cluster.portOf(3), cluster: { members: [address] } })
  cluster.servers[3] = restored
  await expectBacklog(restored.port)
})
