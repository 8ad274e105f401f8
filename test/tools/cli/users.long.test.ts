import { chmod, link, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectCoordination } from '../../../src/coordination/index.ts'
import { connectDataSets } from '../../../src/kv/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { withUsers } from '../../../src/tools/cli/server/server-users.ts'
import { freePort } from '../../free-port.ts'
import { apiAt } from '../../server/admin/api.ts'
import { EXIT, fenbu } from './command-line.ts'

/** Written by `fenbu user add`: the user shop and the administrator ops, with these passwords. */
const FIXTURE = 'test/tools/cli/fixtures/users-1.json'
const PASSWORDS = { shop: 'se:cret 密码', ops: 'operator' }
const WAIT = ['--timeout-ms', '60000']

async function newFile() {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-users-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return join(folder, 'users.json')
}

async function withInput(input, ...args) {
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from([Buffer.from(input)]))
  return await fenbu(...args).finally(() => stdin.mockRestore())
}

async function started(file, options = {}) {
  const server = await startServer(await withUsers({ temporary: true, port: 0, ...options }, file))
  onTestFinished(() => server.close())
  return server
}

const urlOf = ({ port }, name, password = PASSWORDS[name]) =>
  `fenbu://${name}:${encodeURIComponent(password)}@127.0.0.1:${port}`

/** Whether coordination, data sets, AMQP and the management API accept a login. */
async function logins(server, name, password = PASSWORDS[name]) {
  const url = urlOf(server, name, password)
  await using sets = connectDataSets(url)
  const read = sets.open('any').get('key', { timeoutMs: 60_000 })
  return [
    await read.then(
      () => true,
      (error) => error.code !== 'KV_AUTH_FAILED' && error,
    ),
    (await fenbu('zk', 'ls', '--url', url, ...WAIT)).exitCode === EXIT.OK,
    (await fenbu('mq', 'purge', 'missing', '--url', url, ...WAIT)).stderr.includes('MQ_NOT_FOUND'),
    (await fenbu('mq', 'queues', '--url', url, ...WAIT)).exitCode === EXIT.OK,
  ]
}

const ACCEPTED = [true, true, true, true]
const REFUSED = [false, false, false, false]

describe('fenbu user', () => {
  it('creates a private file without the password, and changes it', async () => {
    const file = await newFile()
    const users = ['--users', file]
    expect(await withInput('\ufefffirst password\r\n', 'user', 'add', 'shop', ...users)).toMatchObject({
      exitCode: EXIT.OK,
    })
    expect((await stat(file)).mode & 0o777).toBe(0o600)
    const created = await readFile(file, 'utf8')
    expect(created).not.toContain('first password')
    expect(await logins(await started(file), 'shop', 'first password')).toEqual(ACCEPTED)

    await chmod(file, 0o644)
    await withInput(
      'first password',
      'user',
      'add',
      'ops',
      '--admin',
      '--vhost',
      'a',
      '--vhost',
      'b',
      ...users,
    )
    expect((await stat(file)).mode & 0o777).toBe(0o644)
    const { secret, users: both } = JSON.parse(await readFile(file, 'utf8'))
    expect(secret).toBe(JSON.parse(created).secret)
    expect(both[0].passwordHash).not.toBe(both[1].passwordHash)
    expect((await fenbu('user', 'list', ...users)).stdout).toBe(
      'USER\tADMIN\tVHOSTS\nshop\tfalse\t/\nops\ttrue\ta,b\n',
    )

    await withInput('second\n', 'user', 'password', 'shop', ...users)
    await fenbu('user', 'remove', 'ops', ...users)
    const server = await started(file)
    expect((await apiAt(server.port, 'ops:first password')('GET whoami')).status).toBe(401)
    expect((await apiAt(server.port, 'shop:first password')('GET whoami')).status).toBe(401)
    expect((await apiAt(server.port, 'shop:second')('GET whoami')).status).toBe(200)
  })

  it.each([
    ['', ['add', 'new'], 'is empty'],
    ['one\ntwo\n', ['add', 'new'], 'one line'],
    ['x'.repeat(253), ['add', 'new'], 'exceed 255 bytes'],
    ['x', ['add', 'new:hunter2'], 'colons'],
    ['x', ['add', 'shop'], 'already has the user shop'],
    ['x', ['password', 'new'], 'no such user'],
    ['', ['remove', 'new'], 'no such user'],
  ])('leaves the file unchanged after bad input %#', async (input, args, message) => {
    const file = await newFile()
    const before = await readFile(FIXTURE, 'utf8')
    await writeFile(file, before)
    const { exitCode, stderr } = await withInput(input, 'user', ...args, '--users', file)
    expect([exitCode, stderr]).toEqual([EXIT.USAGE, expect.stringContaining(message)])
    expect(stderr).not.toContain('hunter2')
    expect(await readFile(file, 'utf8')).toBe(before)
    await expect(stat(`${file}.lock`)).rejects.toThrow('ENOENT')
  })

  it('changes the file in place, which keeps its access control list and its mounts', async () => {
    const file = await newFile()
    await writeFile(file, await readFile(FIXTURE))
    await link(file, `${file}.mounted`)
    const names = async () =>
      JSON.parse(await readFile(`${file}.mounted`, 'utf8')).users.map(({ name }) => name)

    await withInput('x', 'user', 'add', 'new', '--users', file)
    expect(await names()).toContain('new')
    await fenbu('user', 'remove', 'new', '--users', file)
    expect(await names()).not.toContain('new')
    expect(await readFile(file, 'utf8')).toMatch(/}\n$/)
    await expect(stat(`${file}.lock`)).rejects.toThrow('ENOENT')
  })

  it('does not write while another command changes the file', async () => {
    const file = await newFile()
    await writeFile(`${file}.lock`, 'theirs')
    expect((await withInput('x', 'user', 'add', 'new', '--users', file)).stderr).toContain('another command')
    expect(await readFile(`${file}.lock`, 'utf8')).toBe('theirs')
  })

  it.each([
    [(file) => file.users, 'as for --amqp-users'],
    [(file) => ({ ...file, format: 2 }), 'it has format 2'],
    [(file) => ({ ...file, secret: 'hunter2' }), 'at least 16'],
    [(file) => ({ ...file, users: [] }), 'has no user'],
    [(file) => ({ ...file, users: [file.users[0], file.users[0]] }), 'occurs twice'],
    [
      (file) => ({ ...file, users: [{ ...file.users[0], password: 'hunter2' }] }),
      '"password" is not a known key',
    ],
    [(file) => ({ ...file, users: [{ ...file.users[0], passwordHash: 'hunter2' }] }), 'is not a hash'],
    [(file) => ({ ...file, users: [{ ...file.users[0], admin: 'false' }] }), 'true or false'],
    [
      (file) => ({ ...file, users: [{ ...file.users[0], permissions: { '/': { read: '(' } } }] }),
      'regular expressions',
    ],
  ])('names the mistake in an edited file %#', async (edit, message) => {
    const file = await newFile()
    await writeFile(file, JSON.stringify(edit(JSON.parse(await readFile(FIXTURE, 'utf8')))))
    const error = await withUsers({}, file).catch((error) => error)
    expect(error.message).toContain(message)
    expect(error.message).not.toContain('hunter2')
  })
})

describe('a server with a users file', () => {
  it('admits only its users, on every protocol, also beyond loopback', async () => {
    const server = await started(FIXTURE)
    // Before and after the right password is known.
    expect(await logins(server, 'shop', 'wrong')).toEqual(REFUSED)
    expect(await logins(server, 'shop')).toEqual(ACCEPTED)
    expect(await logins(server, 'shop', PASSWORDS.ops)).toEqual(REFUSED)
    expect(await logins(server, 'guest', 'guest')).toEqual(REFUSED)
    await expect(started(FIXTURE, { host: '0.0.0.0' })).resolves.toBeDefined()
  })

  it('lets only an administrator bypass ACLs and manage users', async () => {
    const server = await started(FIXTURE)
    await using ops = connectCoordination(urlOf(server, 'ops'))
    await using shop = connectCoordination(urlOf(server, 'shop'))
    for (const name of ['ops', 'shop'])
      await fenbu('zk', 'create', `/${name}`, '--private', '--url', urlOf(server, name), ...WAIT)
    await ops.get('/shop')
    await shop.get('/shop')
    await expect(shop.get('/ops')).rejects.toMatchObject({ code: 'COORDINATION_NO_AUTH' })
    expect((await apiAt(server.port, `ops:${PASSWORDS.ops}`)('GET users')).status).toBe(200)
    // `apiAt` encodes one byte for each character.
    const login = Buffer.from(`shop:${PASSWORDS.shop}`).toString('latin1')
    expect((await apiAt(server.port, login)('GET users')).body.reason).toBe('Not administrator user')
  })

  it('allows a backup only with the file', async () => {
    const { url } = await started(FIXTURE)
    const backup = ['backup', await newFile(), '--url', url]
    expect((await fenbu(...backup)).exitCode).toBe(EXIT.FAILED)
    expect(await fenbu(...backup, '--users', FIXTURE)).toMatchObject({ exitCode: EXIT.OK })
  })

  it('adds the users of the flags for one protocol, whose secrets override that of the file', async () => {
    const coordination = { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] }
    const mq = {
      users: [
        {
          name: 'alice',
          password: 'secret',
          permissions: { '/': { configure: '.*', write: '.*', read: '.*' } },
        },
      ],
    }
    expect(await logins(await started(FIXTURE, { coordination, mq }), 'alice', 'secret')).toEqual(ACCEPTED)
    expect(await withUsers({ adminSecret: 'own' }, FIXTURE)).toMatchObject({ adminSecret: 'own' })
    for (const cluster of [{ secret: 'own' }, { certificateName: 'member' }])
      expect((await withUsers({ cluster }, FIXTURE)).cluster).toEqual(cluster)
    await expect(withUsers({ mq: { users: [{ name: 'shop' }] } }, FIXTURE)).rejects.toThrow(
      'remove it from the latter',
    )
  })

  it('forms a cluster with no other credentials', async () => {
    const ports = [await freePort(), await freePort()]
    const cluster = { members: ports.map((port) => `127.0.0.1:${port}`) }
    const definitions = { queues: [{ name: 'orders', vhost: '/' }] }
    for (const server of await Promise.all(
      ports.map((port) => started(FIXTURE, { port, cluster, definitions })),
    )) {
      expect(await logins(server, 'shop')).toEqual(ACCEPTED)
      expect((await fenbu('mq', 'queues', '--url', urlOf(server, 'shop'))).stdout).toContain('orders')
      const status = ['cluster', 'status', '--url', server.url, ...WAIT]
      expect((await fenbu(...status)).exitCode).toBe(EXIT.FAILED)
      expect((await fenbu(...status, '--users', FIXTURE)).exitCode).toBe(EXIT.OK)
    }
  })
})
