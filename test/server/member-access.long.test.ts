import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connectDataSets } from '../../src/kv/index.ts'
import { claimDescriptors, peerSocketsMax } from '../../src/platform/host/listening/descriptors.ts'
import { askServer } from '../../src/server/cluster/peers/index.ts'
import { createBackup, startServer } from '../../src/server/index.ts'
import { rawPeer } from '../platform/host/support.ts'
import { loopbackHosts } from './cluster/processes/hosts.ts'

const timeoutMs = 60_000
const PATIENT = { timeout: timeoutMs }

async function newSite(size) {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-members-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const { addresses } = await loopbackHosts(size)
  const ports = addresses.map((address) => Number(address.split(':')[1]))
  const at = (name) => join(folder, `${name}`)
  const start = async (member, members, { cluster = {}, ...options } = {}, starting = {}) => {
    const server = await startServer(
      {
        port: ports[member],
        data: at(member),
        cluster: { members: members.map((one) => addresses[one]), onProblem: () => undefined, ...cluster },
        ...options,
      },
      starting,
    )
    onTestFinished(() => server.close())
    return server
  }
  return { addresses, ports, at, start }
}

/** Resolves once every member has opened this many groups. */
async function groupsOpen(addresses, count) {
  for (const address of addresses)
    await expect
      .poll(async () => (await askServer(address, { ask: 'report' }, { timeoutMs })).groups.length, PATIENT)
      .toBe(count)
}

it.skipIf(!Number.isFinite(peerSocketsMax))(
  'without descriptors for clients, a cluster forms and serves operators, and a follower opens no relay',
  async () => {
    const { addresses, ports, at, start } = await newSite(2)
    const release = claimDescriptors(peerSocketsMax)
    try {
      const servers = await Promise.all(
        [0, 1].map((n) => start(n, [0, 1], { monitoringPort: 0, managementPort: 0 })),
      )
      await groupsOpen(addresses, 4)
      const headers = { authorization: `Basic ${btoa('guest:guest')}`, connection: 'close' }
      const status = (port, path) =>
        fetch(`http://127.0.0.1:${port}${path}`, { headers }).then((r) => r.status)
      for (const { monitoringPort, managementPort } of servers) {
        expect(await status(monitoringPort, '/healthz')).toBe(200)
        await expect.poll(() => status(managementPort, '/api/queues'), PATIENT).toBe(200)
      }
      await expect
        .poll(() => createBackup(at('backup'), { servers: addresses }).then(() => 'done', String), PATIENT)
        .toBe('done')
    } finally {
      release()
    }
    // The descriptors run out between the accept of a client and its protocol header.
    const answerOf = async (port) => {
      const client = await rawPeer({ host: '127.0.0.1', port })
      await askServer(`127.0.0.1:${port}`, { ask: 'report' }, { timeoutMs })
      const release = claimDescriptors(peerSocketsMax)
      client.send('AMQP\0\0\x09\x01')
      await Promise.race([once(client.socket, 'data').catch(() => undefined), client.closed])
      release()
      client.send(Buffer.from([8, 0, 0, 0, 0, 0, 0, 0xce]))
      client.socket.end()
      await client.closed
      return client.received.toString('latin1')
    }
    await expect
      .poll(async () => (await answerOf(ports[0])) + (await answerOf(ports[1])), PATIENT)
      .toContain('no file descriptor for a relay')
  },
)

it('a member with an expired certificate joins after a reload', async () => {
  const { start } = await newSite(2)
  const pem = (name) => readFileSync(`test/platform/host/certificates/${name}`, 'utf8')
  const tls = { ca: pem('ca.crt'), cert: pem('server.crt'), key: pem('server.key') }
  const only = ['coordination']
  const starting = []
  const cluster = { secret: 'known to the members alone' }
  const ready = Promise.all([
    start(0, [0, 1], { only, cluster, tls }),
    start(
      1,
      [0, 1],
      { only, cluster, tls: { ...tls, cert: pem('expired.crt') }, monitoringPort: 0 },
      { onStarting: (server) => starting.push(server) },
    ),
  ])
  await expect.poll(() => starting[0]?.monitoringPort, PATIENT).toBeDefined()
  await starting[0].reloadTls({ cert: tls.cert })
  expect(await ready).toHaveLength(2)
})

it('a copy of a running member refuses AP writes, and the member cannot move to it', async () => {
  const { addresses, at, start } = await newSite(4)
  const only = ['coordination', 'kv']
  const founders = [0, 1, 2]
  const servers = await Promise.all(founders.map((n) => start(n, founders, { only })))
  await groupsOpen(addresses.slice(0, 3), 3)
  await servers[2].close()
  await cp(at(2), at(3), { recursive: true })
  await start(2, founders, { only })
  const links = async () => (await askServer(addresses[2], { ask: 'report' }, { timeoutMs })).peers
  await expect.poll(links, PATIENT).toMatchObject([{ connected: true }, { connected: true }])
  await start(3, [0, 1, 3], { only, cluster: { waitForMajority: false } })
  const client = connectDataSets(`fenbu://${addresses[3]}`, { timeoutMs })
  onTestFinished(() => client.close())
  const counter = client.open('likes', { consistency: 'ap', type: 'counter' })
  const move = () =>
    askServer(addresses[0], { ask: 'move', address: addresses[3] }, { timeoutMs }).then(() => 'done', String)
  await expect
    .poll(() => counter.increment(1, { timeoutMs: 300 }).then(String, String), PATIENT)
    .toContain('a copy')
  let outcome = ''
  await expect.poll(async () => (outcome = await move()), PATIENT).toMatch(/^done$|still runs at/)
  expect(outcome).toContain(`still runs at ${addresses[2]}`)
})

it('a backup with a short timeout warns of a member that does not respond', async () => {
  const { addresses, ports, at, start } = await newSite(3)
  const founders = [0, 1, 2]
  const servers = await Promise.all(founders.map((n) => start(n, founders, { only: ['coordination', 'kv'] })))
  await groupsOpen(addresses, 3)
  await servers[2].close()
  const sockets = []
  const frozen = createServer((socket) => sockets.push(socket.on('error', () => undefined)))
  await once(frozen.listen(ports[2], '127.0.0.1'), 'listening')
  onTestFinished(() => {
    frozen.close()
    for (const socket of sockets) socket.destroy()
  })
  const backUp = () => createBackup(at('backup'), { servers: [addresses[0]], timeoutMs: 3_000 })
  await expect
    .poll(() => backUp().then(({ warnings }) => warnings.join(), String), PATIENT)
    .toContain(`only member ${addresses[2]} has are missing`)
})
