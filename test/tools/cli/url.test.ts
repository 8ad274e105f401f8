import { readFileSync } from 'node:fs'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { startServer } from '../../../src/server/index.ts'
import { parseMysqlUrl } from '../../../src/sql/connection/mysql/url.ts'
import { withDatabaseTls } from '../../../src/tools/cli/clients/database-tls.ts'
import { serverAddresses } from '../../../src/tools/cli/server/server-addresses.ts'
import { VERBS } from '../../../src/tools/cli/verbs.ts'
import { freePort } from '../../free-port.ts'
import { EXIT, fenbu } from './command-line.ts'

/** The commands that connect to no server, or to all the databases of a configuration file. */
const WITHOUT_SERVER = [
  'server',
  'demo',
  'lab',
  'id inspect',
  'schema sql',
  'dal adopt',
  'dal explain',
  'dal extend',
  'dal rebalance',
  'dal unguard',
  'dal verify',
  'cluster restore',
  'restore',
  ...['add', 'password', 'remove', 'list'].map((name) => `user ${name}`),
]

const pathOf = (name) => `test/platform/host/certificates/${name}`
const pem = (name) => readFileSync(pathOf(name))
const TLS = [
  '--tls-ca',
  pathOf('ca.crt'),
  '--tls-cert',
  pathOf('client.crt'),
  '--tls-key',
  pathOf('client.key'),
]

function* leaves(command, path = []) {
  if (command.commands.length === 0) yield { command, path: [...path, command.name()] }
  for (const inner of command.commands) yield* leaves(inner, [...path, command.name()])
}

const commands = (await Promise.all(VERBS.map(({ load }) => load()))).flatMap((verb) => [...leaves(verb)])

describe('--url', () => {
  it('and the TLS flags exist on every command that connects to a server', () => {
    const lacking = commands.filter(({ command }) =>
      ['--url', '--tls-ca', '--tls-cert', '--tls-key'].some(
        (flag) => !command.options.some(({ long }) => long === flag),
      ),
    )
    expect(lacking.map(({ path }) => path.join(' ')).sort()).toEqual(WITHOUT_SERVER.toSorted())
  })

  it('has no alias but --registry, and is refused beside that with another value, without showing either', async () => {
    const found = new Set()
    for (const { command, path } of commands)
      for (const { long } of command.options.filter(({ hidden }) => hidden)) {
        found.add(long)
        const required = [
          ...command.registeredArguments.filter(({ required }) => required).map(() => '1'),
          ...command.options.flatMap(({ mandatory, long }) => (mandatory ? [long, 'x'] : [])),
        ]
        const ended = await fenbu(...path, ...required, '--url', 'x://me:hunter2@a', long, 'x://me:hunter2@b')
        expect(ended, path.join(' ')).toMatchObject({
          exitCode: EXIT.USAGE,
          stderr: expect.stringContaining(`--url and ${long} both name the server`),
        })
        expect(ended.stderr).not.toContain('hunter2')
      }
    expect([...found].sort()).toEqual(['--registry'])
    expect((await fenbu('schema', 'status', 'sqlite:a', '--url', 'sqlite:b')).stderr).toContain(
      'both name the server',
    )
  })

  it('is not taken from FENBU_URL', async () => {
    vi.stubEnv('FENBU_URL', 'embedded:')
    onTestFinished(() => void vi.unstubAllEnvs())
    for (const args of [
      ['services'],
      ['zk', 'ls'],
      ['rules', 'get'],
      ['cluster', 'status'],
      ['schema', 'status'],
    ])
      expect((await fenbu(...args)).exitCode).toBe(EXIT.USAGE)
  })

  it.each([['services'], ['describe', 'order'], ['call', 'order', 'buy']])(
    'of %s defaults to the local server, unless the environment names a registry',
    async (name, ...args) => {
      // The action is replaced, so that the test contacts no server on the default port.
      const urlOf = async (...flags) => {
        const verb = await VERBS.find((each) => each.name === name).load()
        verb.exitOverride().configureOutput({ writeErr() {} })
        await verb.action(() => {}).parseAsync([...args, ...flags], { from: 'user' })
        return verb.opts().url
      }
      const variables = ['FENBU_URL', 'FENBU_REGISTRY_URL', 'FENBU_COORDINATION_URL']
      onTestFinished(() => void vi.unstubAllEnvs())
      for (const variable of variables) vi.stubEnv(variable, '')

      expect(await urlOf()).toBe('fenbu://127.0.0.1:7430')
      expect(await urlOf('--registry', 'static:')).toBe('static:')
      for (const variable of variables) {
        vi.stubEnv(variable, 'embedded:')
        await expect(urlOf(), variable).rejects.toThrow("required option '--url <url>'")
        vi.stubEnv(variable, '')
      }
    },
  )

  it('reaches a server that requires client certificates, from each kind of command', async () => {
    const tls = {
      ca: pem('ca.crt'),
      cert: pem('server.crt'),
      key: pem('server.key'),
      requireClientCertificate: true,
    }
    const server = await startServer({ temporary: true, port: 0, tls })
    onTestFinished(() => server.close())
    const at = ['--url', server.url, ...TLS, '--timeout-ms', '60000']
    for (const args of [
      ['services'],
      ['services', '--registry', server.url],
      ['zk', 'ls'],
      ['rules', 'get', '--list'],
      ['id', 'next', '--scheme', 'segment'],
      ['mq', 'queues'],
    ])
      expect(await fenbu(...args, ...at)).toMatchObject({ exitCode: EXIT.OK })
    expect(
      (await fenbu('mq', 'purge', 'missing', ...at, '--url', server.url.replace('//', '//guest:guest@')))
        .stderr,
    ).toContain('MQ_NOT_FOUND')
    expect((await fenbu('doctor', ...at)).stdout).toContain('fenbu 0.')
    expect((await fenbu('mq', 'queues', '--url', server.url, '--tls-ca', pathOf('ca.crt'))).exitCode).toBe(
      EXIT.FAILED,
    )
    expect((await fenbu('mq', 'queues', ...TLS, '--url', `http://127.0.0.1:${server.port}`)).exitCode).toBe(
      EXIT.USAGE,
    )
  })

  it('names cluster members, of which one must respond', async () => {
    const [port, closed] = [await freePort(), await freePort()]
    const server = await startServer({ temporary: true, port, cluster: { members: [`127.0.0.1:${port}`] } })
    onTestFinished(() => server.close())
    const url = `fenbu://127.0.0.1:${closed},127.0.0.1:${port}`
    for (const args of [
      ['cluster', 'status'],
      ['mq', 'queues'],
    ])
      expect(await fenbu(...args, '--url', url)).toMatchObject({ exitCode: EXIT.OK })
    expect(serverAddresses('fenbu://a,[::1]:7431/')).toEqual(['a:7430', '[::1]:7431'])
    for (const other of ['fenbu://a/shop', 'fenbu://me:secret@a', 'zookeeper://a'])
      expect(() => serverAddresses(other)).toThrow('is not fenbu://host:port')
  })

  it('of a database gets the TLS flags as parameters that verify the server', () => {
    const flags = { tlsCa: pathOf('ca.crt') }
    expect(withDatabaseTls('postgres://a/b?x=1', flags)).toBe(
      'postgres://a/b?x=1&sslmode=verify-full&sslrootcert=test%2Fplatform%2Fhost%2Fcertificates%2Fca.crt',
    )
    expect(parseMysqlUrl(withDatabaseTls('mysql://a/b', flags)).ssl).toMatchObject({
      rejectUnauthorized: true,
      verifyIdentity: true,
      ca: expect.anything(),
    })
    for (const url of ['sqlite:a.db', 'postgres://a/b?sslmode=disable'])
      expect(() => withDatabaseTls(url, flags)).toThrow('cannot apply')
  })
})
