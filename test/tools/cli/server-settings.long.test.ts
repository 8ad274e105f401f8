import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { connect as connectTls } from 'node:tls'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/coordination/index.ts'
import { connect as connectMq } from '../../../src/mq/index.ts'
import { operations } from '../../../src/protocols/zookeeper/index.ts'
import { CLI } from '../../built-package.ts'
import { Client } from '../../server/broker/client.ts'
import { RawClient } from '../../server/coordination/raw-client.ts'
import { EXIT, fenbu } from './command-line.ts'

async function settingsFile(settings: unknown): Promise<{ readonly folder: string; readonly file: string }> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-settings-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const file = join(folder, 'server.json')
  await writeFile(file, JSON.stringify(settings))
  return { folder, file }
}

describe('a server takes its options', () => {
  it('from the command line before the environment, and from there before a file', async () => {
    const { folder, file } = await settingsFile({
      port: 1,
      data: 'nowhere',
      'tick-ms': 500,
      zookeeper: 0,
      'max-sessions': 1,
      'max-watch-bytes': '1KiB',
    })
    const server = spawn(process.execPath, [CLI, 'server', '--port', '0'], {
      env: {
        ...process.env,
        FENBU_SERVER_CONFIG: file,
        FENBU_SERVER_DATA: `${folder}/data`,
        FENBU_SERVER_PORT: '2',
      },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => void server.kill('SIGKILL'))
    const [line] = (await once(createInterface({ input: server.stdout }), 'line')) as [string]
    expect(line).toContain(`(data in ${folder}/data,`)
    const [own = ''] = /zookeeper:\/\/\S+/.exec(line) ?? []
    const client = connect(own, { sessionTimeoutMs: 60_000 })
    onTestFinished(() => client.close())
    await client.ready()
    // Twenty times the tick in the file.
    expect(client.session?.timeoutMs).toBe(10_000)

    const second = await RawClient.open(Number(new URL(own).port))
    second.hello()
    expect(await second.rest()).toHaveLength(0)

    await client.close()
    const { client: watcher } = await RawClient.join(Number(new URL(own).port))
    watcher.send(1, operations.exists, { path: `/${'long'.repeat(500)}`, watch: true })
    // The watch exceeds `max-watch-bytes`, so the server closes the connection without a reply.
    expect(await watcher.rest()).toHaveLength(0)
  })

  it('for virtual hosts, memory and the superuser', async () => {
    const permissions = { shop: { configure: '.*', write: '.*', read: '.*' } }
    const users = await settingsFile([{ name: 'clerk', password: 'secret', permissions }])
    const { folder, file } = await settingsFile({
      'amqp-users': users.file,
      'amqp-memory-bytes': 2 ** 20,
      'amqp-strict': true,
      'max-tree-bytes': 100_000,
      'super-digest': `root:${createHash('sha1').update('root:secret').digest('base64')}`,
    })
    const args = ['server', '--port', '0', '--data', `${folder}/data`, '--config', file]
    const server = spawn(process.execPath, [CLI, ...args], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => void server.kill('SIGKILL'))
    const { value: line = '' } = await createInterface({ input: server.stdout })
      [Symbol.asyncIterator]()
      .next()
    expect(line).toContain('ready')
    const [url, address] = /fenbu:\/\/(\S+)/.exec(line)!
    const generous = { timeoutMs: 120_000 }

    const mq = connectMq(`amqp://clerk:secret@${address}/shop`)
    onTestFinished(() => mq.close())
    await mq.ready(generous)
    const login = { user: 'clerk', password: 'secret', virtualHost: 'shop', channelMax: 0 }
    await expect(Client.open(Number(new URL(url).port), login)).rejects.toMatchObject({ replyCode: 530 })

    const client = connect(url, { sessionTimeoutMs: 40_000 })
    onTestFinished(() => client.close())
    await client.addAuth({ scheme: 'digest', secret: 'root:secret' }, generous)
    expect(await client.whoAmI(generous)).toContainEqual(expect.objectContaining({ scheme: 'super' }))
    await client.create('/large', new Uint8Array(200_000), generous)
    await expect(client.create('/more', new Uint8Array(1), generous)).rejects.toMatchObject({
      code: 'COORDINATION_QUOTA_EXCEEDED',
    })
  })

  it('as people and platforms write them, logs JSON, and reloads its certificate on SIGHUP', async () => {
    const { folder, file } = await settingsFile({})
    const install = (name: string) =>
      Promise.all(
        ['crt', 'key'].map((type) =>
          copyFile(`test/platform/host/certificates/${name}.${type}`, `${folder}/tls.${type}`),
        ),
      )
    await install('untrusted')
    await writeFile(
      file,
      `\ufeff{ // comment
        "port": 0, "data": "~/data", "amqp": null, "tick-ms": "1s", "max-tree-bytes": "1 GiB",
        "tls-cert": "~/tls.crt", "tls-key": "~/tls.key", "log-format": "json", }`,
    )
    const server = spawn(process.execPath, [CLI, 'server', '--config', file], {
      env: {
        ...process.env,
        HOME: folder,
        FENBU_SERVER_TLS_CERT: '',
        FENBU_SERVER_MONITORING: '',
        FENBU_SERVER_PORT: 'tcp://127.0.0.1:7430',
      },
    })
    onTestFinished(() => void server.kill('SIGKILL'))
    const lines = createInterface(server.stderr)[Symbol.asyncIterator]()
    const record = async () => JSON.parse((await lines.next()).value)
    const [line] = (await once(createInterface(server.stdout), 'line')) as [string]
    expect(line).toContain(`(data in ${folder}/data,`)
    expect(await record()).toMatchObject({ event: 'users.loaded' })
    const ready = await record()
    expect(ready).toMatchObject({
      time: expect.stringMatching(/^\d{4}-.*Z$/),
      level: 'info',
      event: 'server.ready',
    })

    await install('server')
    server.kill('SIGHUP')
    expect(await record()).toMatchObject({ event: 'tls.reloaded' })
    await writeFile(`${folder}/tls.crt`, '')
    server.kill('SIGHUP')
    expect(await record()).toMatchObject({
      level: 'error',
      event: 'tls.rejected',
      error: { message: `--config ${file}: tls-cert ${folder}/tls.crt cannot be used: it is empty` },
    })
    const ca = readFileSync('test/platform/host/certificates/ca.crt')
    const socket = connectTls(Number(new URL(ready.url).port), '127.0.0.1', { ca })
    await once(socket, 'secureConnect')
    expect(socket.getPeerCertificate().subject.CN).toBe('server')
    socket.destroy()
  })

  it.each([
    [{ prot: 1 }, 'prot is not a known option; valid options are port, host, data'],
    [['port'], 'not an object'],
    [{ port: 'many' }, 'port in'],
    [{ 'max-tree-bytes': '1G' }, 'server.json is "1G". The unit G is ambiguous'],
    [{ data: ['a', 'b'] }, 'expected a value as for --data'],
    [{ 'amqp-users': [{ name: 'a' }] }, 'contains an object'],
    [{ insecure: 'perhaps' }, 'expected true or false'],
    [{ address: '10.0.0.4:7430', host: '0.0.0.0' }, 'require --cluster'],
    [{ consensus: 'zab' }, 'require --cluster'],
    [{ heartbeat: '100ms' }, 'require --cluster'],
    [{ cluster: '127.0.0.1:7430', heartbeat: '200ms' }, 'at least 4 heartbeats (--heartbeat), 800 ms'],
    [
      { cluster: '127.0.0.1:7430', 'election-timeout': '150ms' },
      'at least 4 heartbeats (--heartbeat), 200 ms',
    ],
    [{ consensus: 'vr' }, 'raft, zab, paxos'],
  ])('and refuses the file %j with what is wrong', async (settings, text) => {
    const { file } = await settingsFile(settings)
    const { exitCode, stderr } = await fenbu('server', '--config', file)
    expect(stderr).toContain(text)
    expect(exitCode).toBe(EXIT.USAGE)
  })

  it('and names the users file that has an invalid user', async () => {
    const { folder, file } = await settingsFile([{ name: 'clerk', password: 'secret' }])
    const { stderr } = await fenbu('server', '--port', '0', '--data', `${folder}/data`, '--amqp-users', file)
    expect(stderr).toMatch(/--amqp-users \S+server\.json: .*permissions of clerk/)
  })

  it('and refuses an unknown key in the users file', async () => {
    const { folder, file } = await settingsFile([{ name: 'clerk', pasword: 'secret', permissions: {} }])
    const { stderr } = await fenbu('server', '--port', '0', '--data', `${folder}/data`, '--amqp-users', file)
    expect(stderr).toMatch(/clerk: there is no option .pasword/)
  })

  it('and refuses a path with ~ that also exists as written, instead of starting empty in the home directory', async () => {
    const { folder } = await settingsFile({})
    await mkdir(`${folder}/~/data`, { recursive: true })
    const args = [CLI, 'server', '--port', '0', '--data', '~/data']
    const server = spawn(process.execPath, args, { cwd: folder, env: { ...process.env, HOME: folder } })
    onTestFinished(() => void server.kill('SIGKILL'))
    const [stderr, [exitCode]] = await Promise.all([server.stderr.toArray(), once(server, 'exit')])
    expect(exitCode).toBe(EXIT.USAGE)
    expect(stderr.join('')).toContain('rename the directory named ~')
    expect(existsSync(`${folder}/data`)).toBe(false)
  })

  it('and refuses a file that does not exist', async () => {
    expect(await fenbu('server', '--config', '/nowhere')).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringContaining('--config /nowhere cannot be read as JSON'),
    })
  })
})

it.each([
  ['server', 'FENBU_SERVER_TLS_CERT'],
  ['server', 'FENBU_SERVER_TLS_CA'],
  ['server', 'FENBU_SERVER_USERS'],
  ['server', 'FENBU_SERVER_REQUIRE_AUTH'],
  ['server', 'FENBU_SERVER_CLUSTER_SECRET_FILE'],
  ['server', 'FENBU_SERVER_DEFINITIONS'],
  ['server', 'FENBU_SERVER_CONFIG'],
  ['console', 'FENBU_CONSOLE_TLS_CA'],
])('fenbu %s does not start with an empty %s', async (verb, variable) => {
  vi.stubEnv(variable, ' ')
  onTestFinished(() => vi.unstubAllEnvs())
  const { exitCode, stderr } = await fenbu(verb, '--port', '0')
  expect(stderr).toContain(`${variable} is empty`)
  expect(exitCode).toBe(EXIT.USAGE)
})

it.each([
  [['doctor', 'amqp://shop:secret@127.0.0.1:1'], 'does not encrypt the connection to amqp://127.0.0.1:1'],
  [['console', '--port', '0', '--url', 'postgres://127.0.0.1:1/shop'], 'applies to no URL'],
  [['doctor', 'amqp://127.0.0.1:1', '--management', 'https://127.0.0.1:1'], 'does not encrypt'],
  [
    ['console', '--port', '0', '--url', 'zookeeper://127.0.0.1:1', '--mq', 'amqp://127.0.0.1:1'],
    'does not encrypt',
  ],
])('%j refuses TLS flags that it would not use', async (command, problem) => {
  const { stderr } = await fenbu(...command, '--tls-ca', 'test/platform/host/certificates/ca.crt')
  expect(stderr).toContain(problem)
})
