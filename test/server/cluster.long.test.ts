import { readFileSync } from 'node:fs'
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectTree } from '../../src/coordination/index.ts'
import { connect } from '../../src/kv/index.ts'
import { askServer } from '../../src/server/cluster/peers/index.ts'
import { type FenbuServer, startServer } from '../../src/server/index.ts'
import { run } from '../../src/tools/cli/run.ts'
import { loopbackHosts } from './cluster/processes/hosts.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

describe('three servers of a cluster', () => {
  let folder: string
  let addresses: readonly string[]
  let servers: FenbuServer[]
  const told: string[] = []

  const start = (place: number): Promise<FenbuServer> =>
    startServer({
      port: Number(addresses[place]!.split(':')[1]),
      data: join(folder, `${place}`),
      cluster: { members: addresses, onProblem: (problem) => void told.push(problem) },
    })

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'fenbu-server-cluster-'))
    addresses = (await loopbackHosts(4)).addresses
    const founders = addresses.slice(0, 3)
    servers = await Promise.all(
      founders.map((address, place) =>
        startServer({
          port: Number(address.split(':')[1]),
          data: join(folder, `${place}`),
          cluster: { members: founders },
        }),
      ),
    )
  })
  afterAll(async () => {
    await Promise.all(servers.map((server) => server.close()))
    await rm(folder, { recursive: true, force: true })
  })

  it('are one cluster of three nodes', () => {
    expect(new Set(servers.map(({ identity }) => identity.clusterId)).size).toBe(1)
    expect(new Set(servers.map(({ identity }) => identity.nodeId)).size).toBe(3)
  })

  it('keep a value that was written at any of them, also across a restart of one', async () => {
    const map = connect(`fenbu://${addresses[1]}`)
    onTestFinished(() => map.close())
    const { version } = await map.put('key', bytes('kept'))
    expect(await map.put('key', bytes('late'), { ifVersion: version + 7 })).toEqual({ done: false, version })
    await servers[0]!.close()
    expect((await map.get('key'))?.value).toEqual(bytes('kept'))
    servers[0] = await start(0)
    const other = connect(`fenbu://${addresses[0]}`)
    onTestFinished(() => other.close())
    expect((await other.get('key'))?.version).toBe(version)
    expect(await other.delete('key')).toMatchObject({ done: true })
    expect(await map.get('key')).toBeUndefined()
  })

  it('keep a tree of nodes, and sessions that go on when one of them stops', async () => {
    const client = connectTree(`fenbu://${addresses.slice(0, 3).join()}`)
    onTestFinished(() => client.close())
    await client.create('/mine', bytes('kept'), { mode: 'ephemeral' })
    const { id } = client.session!
    for (const place of [0, 1, 2]) {
      await servers[place]!.close()
      // Reads are asked again where the connection ends.
      await client.ready({ timeoutMs: 30_000 })
      expect((await client.get('/mine', { timeoutMs: 30_000 })).data).toEqual(bytes('kept'))
      servers[place] = await start(place)
    }
    expect(client.session).toMatchObject({ id, count: 1 })
  })

  it('add a fourth with an empty directory, transfer the leadership to it, and remove another', async () => {
    const waiting = start(3)
    await expect.poll(() => told.join()).toContain(`fenbu cluster add ${addresses[3]}`)
    const at = ['--url', addresses[0]!]
    const added = await fenbu('cluster', 'add', addresses[3]!, ...at)
    expect(added.exitCode, added.stderr).toBe(0)
    servers.push(await waiting)
    const { nodeId } = servers[3]!.identity
    expect(await fenbu('cluster', 'transfer', nodeId, ...at)).toMatchObject({ exitCode: 0 })
    const status = await fenbu('cluster', 'status', ...at)
    expect(status.stdout).toMatch(new RegExp(`${nodeId}\t${addresses[3]}\tyes\tleader of`))
    const leaving = servers[1]!.identity.nodeId
    expect(await fenbu('cluster', 'remove', leaving, ...at)).toMatchObject({
      exitCode: 0,
      stdout: expect.not.stringContaining(leaving),
    })
    expect(await fenbu('cluster', 'remove', leaving, ...at)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('is not a member'),
    })
  })

  it('refuse to start standalone, and a standalone server refuses to join them', async () => {
    await servers[2]!.close()
    await expect(startServer({ port: 0, data: join(folder, '2') })).rejects.toMatchObject({
      code: 'SERVER_ROLE_DIFFERS',
    })
    const alone = join(folder, 'alone')
    await (await startServer({ port: 0, data: alone })).close()
    const port = Number(addresses[1]!.split(':')[1])
    await expect(startServer({ port, data: alone, cluster: { members: addresses } })).rejects.toMatchObject({
      code: 'SERVER_ROLE_DIFFERS',
    })
  })
})

it('the copy of a member is restored as a cluster of its own, whose versions are never those of the lost one', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-restore-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const { addresses } = await loopbackHosts(2)
  const started = (place: number, data: string): Promise<FenbuServer> =>
    startServer({
      port: Number(addresses[place]!.split(':')[1]),
      data: join(folder, data),
      cluster: { members: [addresses[place]!] },
    })
  const lost = await started(0, 'lost')
  const before = connect(`fenbu://${addresses[0]}`)
  const { version } = await before.put('key', bytes('kept'))
  await before.close()
  const treeBefore = connectTree(`fenbu://${addresses[0]}`)
  await treeBefore.create('/kept', bytes('kept'))
  await treeBefore.close()
  await lost.close()
  await cp(join(folder, 'lost'), join(folder, 'copy'), {
    recursive: true,
    filter: (path) => !basename(path).startsWith('lock.'),
  })
  // Writes after the backup are lost, but their versions must not be repeated.
  const longer = await started(0, 'lost')
  const lostTree = connectTree(`fenbu://${addresses[0]}`)
  const { stat: lostStat } = await lostTree.create('/lost', bytes(''))
  await lostTree.close()
  await longer.close()
  expect(
    await fenbu(
      'cluster',
      'restore',
      join(folder, 'copy'),
      '--address',
      addresses[1]!,
      '--new-ledger',
      '--ledger',
      join(folder, 'restores'),
    ),
  ).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining(
      `--host ${addresses[1]!.replace(':', ' --port ')} --cluster ${addresses[1]}`,
    ),
  })
  const server = await started(1, 'copy')
  onTestFinished(() => server.close())
  expect(server.identity.clusterId).not.toBe(lost.identity.clusterId)
  expect(server.identity.nodeId).not.toBe(lost.identity.nodeId)
  const after = connect(`fenbu://${addresses[1]}`)
  onTestFinished(() => after.close())
  expect(await after.get('key')).toEqual({ value: bytes('kept'), version })
  expect(await after.put('key', bytes('new'), { ifVersion: version })).toMatchObject({ done: true })
  const tree = connectTree(`fenbu://${addresses[1]}`)
  onTestFinished(() => tree.close())
  expect((await tree.get('/kept')).data).toEqual(bytes('kept'))
  expect(await tree.exists('/lost')).toBeUndefined()
  expect((await tree.create('/later', bytes(''))).stat.czxid).toBeGreaterThan(lostStat.czxid)
  const status = await fenbu('cluster', 'status', '--json', '--url', addresses[1]!)
  expect(JSON.parse(status.stdout).groups[0].epoch).toBeGreaterThan(2 ** 20)
})

it('members and clients use TLS on the same port, and no client is accepted as a member', async () => {
  const pem = (name: string): string =>
    readFileSync(new URL(`../platform/host/certificates/${name}`, import.meta.url), 'utf8')
  const ca = pem('ca.crt')
  const tls = { ca, cert: pem('server.crt'), key: pem('server.key'), requireClientCertificate: true }
  const { addresses } = await loopbackHosts(3)
  const ports = addresses.map((address) => Number(address.split(':')[1]))
  const members = ports.map((port) => `localhost:${port}`)
  const servers = await Promise.all(
    ports.map((port) => {
      const cluster = { members, address: `localhost:${port}`, certificateName: 'localhost' }
      return startServer({ temporary: true, port, tls, cluster })
    }),
  )
  onTestFinished(async () => {
    await Promise.all(servers.map((server) => server.close()))
  })
  const own = { ca, cert: pem('client.crt'), key: pem('client.key') }
  const client = connectTree(`zookeeper://${members.join()}`, { tls: own })
  onTestFinished(() => client.close())
  expect(await client.create('/a', bytes('secret'))).toMatchObject({ path: '/a' })
  await expect(
    askServer(members[0]!, { ask: 'report' }, { credentials: { tls: own } }),
  ).rejects.toMatchObject({
    code: 'CLUSTER_UNAUTHENTICATED',
  })
})

it('a server that is not in its own list gets an error that names the fix', async () => {
  await expect(startServer({ port: 7001, cluster: { members: ['10.0.0.1:7430'] } })).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringMatching(/address, 127.0.0.1:7001; set cluster.address/),
  })
})

interface Ended {
  readonly exitCode: number
  readonly stdout: string
  readonly stderr: string
}

async function fenbu(...args: string[]): Promise<Ended> {
  const output = { stdout: '', stderr: '' }
  const spies = (['stdout', 'stderr'] as const).map((name) =>
    vi.spyOn(process[name], 'write').mockImplementation((text) => {
      output[name] += String(text)
      return true
    }),
  )
  try {
    return { exitCode: await run(args), ...output }
  } finally {
    for (const spy of spies) spy.mockRestore()
  }
}
